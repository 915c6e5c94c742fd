"""Models of the schedulers that kschedx can replay: kube-scheduler, its version 1.11, and Volcano.

Each model tries to place a pod in a cluster and returns an `Attempt`, which has the chosen nodes or
the reasons why the pod fits none. Open factory.py first: it creates the models. kube/ has the model
that most clusters need, and shared/ what several models use.
"""
