"""Answers "what would help?": proposes fixes, simulates them, orders them and puts them in words.

    Problem    what is wrong: the cluster, the pod or workload, and any change that the user plans
    Edit       what should be different, such as a lower request
    Delivery   the steps that make it so, such as a kubectl command or an edit of a manifest
    Trial      what the simulation has shown: whether the problem is solved, and at what cost
    Fix        edits, with their delivery and their trial

    problem -> remedy -> edits -> delivery -> assessment -> rules and order -> words

Begin with `pipeline.py`: `advise` takes the search of any command, and returns its fixes. Each
line below imports only from the lines after it.

    searches/   the search of each command, which holds a problem, asks remedies and tests edits
    pipeline    the steps from a search to its fixes, with `rules`, `cut` and `lasting_fix`
    remedies/   one module that proposes each kind of fix, and the table of those modules
    order       the order in which fixes are shown
    trials/     the simulation of edits, in the cluster as it is or with the user's change
    wording/    the text that every fix has: its line of action and the rows below it
    deliver     works out the delivery of a fix, with `prices` and `harm`
    problem     the class `Problem`
    fix         the class `Fix`, with `delivery` and `trial`
    commands/   the commands that make an edit, through the tool or operator that owns the field
    edits/      the class `Edit`, and the edits that several remedies or rules use
    kubectl/    command lines and diffs
"""
