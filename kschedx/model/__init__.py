"""What a cluster is: its objects, how they are read and saved, and facts about add-ons.

Code belongs here if it needs no scheduler and no simulation.
"""
