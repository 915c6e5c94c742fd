"""Models of the programs in a cluster: API server, controllers, autoscalers, schedulers and Kueue.

To "replay" is to compute what the real program would decide. Code belongs here if its results can
be compared with those of a real program. It gives no advice.

`apiserver` accepts or refuses writes. `schedulers` has the model of each scheduler, and `engine`
has the interface that they implement. `autoscalers` adds nodes, and `kueue` admits jobs. `simulate`
runs controllers, scheduler and kubelets over time.
"""
