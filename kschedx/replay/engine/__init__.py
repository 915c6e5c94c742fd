"""The interface that every scheduler implements, and the result types that it returns.

An *engine* is kschedx's model of one scheduler, such as kube-scheduler or Volcano. The rest of
kschedx asks "where would this pod go, and why not there?" through this interface. Start with
`scheduler.py` for the questions, and `attempt.py` for the answer.
"""
