"""The labelled lines of which kschedx's answers consist, and the wording that commands share.

An answer, or "card", has an opening sentence and then "rows" such as "Needs: 2 cpu". Start with
`row.py`, which defines them. The other modules put the results of simulations into words, such as
which pods a fix evicts, or how many Ready pods a drain leaves.
"""
