"""The types that answer "Is this change safe?".

Start with `risk.py`: a `Risk` is a harm that the change would or may do, and a `Doubt` is something
unknown that could hide one. `assessment.py` combines them into one verdict, such as "Unsafe", and
puts that into words. The risks themselves are found in `changes/detection`.
"""
