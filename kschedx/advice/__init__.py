"""Answers "what would help?": proposes fixes, simulates them, orders them and puts them in words.

An edit is one change to a pod or to the cluster, such as uncordoning a node. A candidate is a set
of edits that may solve a problem. A fix is a candidate that has been judged and described.

Begin with `pipeline.py`: `advise` takes the problem of any command, and returns its fixes. Each
line below imports only from the lines after it.

    problems/   the problem that each command asks about, and how a candidate for it is tested
    pipeline    the steps from a problem to its fixes, with `rules`, `cut` and `lasting_fix`
    remedies/   one module that proposes each kind of fix, and the table of those modules
    order       the order in which fixes are shown
    trials/     the simulation of edits, in the cluster as it is or with the user's change
    wording/    the text that every fix has: its line of action and the rows below it
    fix         the class `Fix`, next to `candidate` and their base class in `fix_facts`
    commands/   the commands that make an edit, through the tool or operator that owns the field
    edits/      the edits that several remedies or rules use
    kubectl/    command lines and diffs as text
"""
