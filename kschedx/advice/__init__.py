"""Everything that proposes, simulates, orders or words a fix.

Begin with `pipeline.py`: `advise` takes the problem of any command, and returns its fixes. Each
line below imports only from the lines after it.

    problems/   what a command asks about: who is to blame, and how a candidate is tested
    pipeline    the steps from a problem to its fixes, with `rules`, `cut` and `lasting_fix`
    remedies/   one module for each kind of fix, and their table
    order       the order of the fixes on a card
    trials/     the simulation of edits, in the cluster as it is or with the user's change
    wording/    the action and the rows that every fix has
    fix         a candidate in words, beside `candidate` and their common `fix_facts`
    commands/   the commands that make an edit, through whoever owns the field
    edits/      the edits that several remedies or rules know
    kubectl/    command lines and diffs as text
"""
