"""The functions that compute the result of each CLI command.

`kschedx/cli` parses the options and prints the output. In between, it calls a function of this
folder, which combines the lower packages into a report: the data from which every output format is
rendered. Most files are named after their command.

Open `why.py` first. `setup.py` chooses the scheduler and the versions that the commands work with.
"""
