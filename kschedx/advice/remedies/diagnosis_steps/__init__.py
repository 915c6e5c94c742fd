"""The instructions that follow directly from the diagnosis of a pod, such as "install the driver".

A diagnosis says what is the matter with a pod. Most of its steps are manual, so that no simulation
can test them. Begin with `remedy.py`. `table.py` names the function or class that proposes the
steps for each diagnosis.
"""
