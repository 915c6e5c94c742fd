"""The optimum of a plan, from OR-Tools' CP-SAT. It knows nothing of kschedx or of scores."""

from ortools.sat.python import cp_model

from tests.judges.plans.generate import Cluster


def _minimum(model: cp_model.CpModel, objective: cp_model.LinearExprT) -> int | None:
    model.minimize(objective)
    solver = cp_model.CpSolver()
    solver.parameters.num_workers = 8  # with fewer, it leaves out the searches that prove bounds
    status = solver.solve(model)
    assert status in (cp_model.OPTIMAL, cp_model.INFEASIBLE)
    return round(solver.objective_value) if status == cp_model.OPTIMAL else None


def fewest_moves(cluster: Cluster, at_most: int = 5) -> int | None:
    """Return the fewest moves after which all waiting pods have a node; None if it takes more.

    Pods move one at a time, each to any node that its rules allow and that has room by then.
    """
    least = _moves(cluster, rounds=1, per_round=at_most)  # all at once is quick, and a lower bound
    counts = () if least is None else range(least, at_most + 1)
    return next((n for n in counts if _moves(cluster, rounds=n, per_round=1) is not None), None)


def _moves(cluster: Cluster, *, rounds: int, per_round: int) -> int | None:
    """Return the fewest moves in so many rounds. After each round, no node is overfull."""
    model, moves = cp_model.CpModel(), []
    movable = [each for each in cluster.workloads if each.movable]
    more = {(w.name, h.name): 0 for w in movable for h in cluster.nodes if w.allows(h)}
    for is_last in (*[False] * rounds, True):  # in the last round, the waiting pods come
        leaving = []
        for workload in movable:
            waiting = workload.nodes.count("") if is_last else 0
            most = 0 if is_last or "" in workload.nodes else per_round
            keys = [key for key in more if key[0] == workload.name]
            arrive = [model.new_int_var(0, most + waiting, "") for _ in keys]
            leave = [model.new_int_var(0, min(most, workload.nodes.count(k[1])), "") for k in keys]
            model.add(sum(arrive) == sum(leave) + waiting)
            leaving += leave
            for key, came, went in zip(keys, arrive, leave, strict=True):
                more[key] += came - went
                model.add(more[key] >= -workload.nodes.count(key[1]))
        model.add(sum(leaving) <= per_round)
        moves += leaving
        for host in cluster.nodes:
            for place, free in enumerate(cluster.free(host)):
                needs = (w.requests[place] * more.get((w.name, host.name), 0) for w in movable)
                model.add(sum(needs) <= free)
    return _minimum(model, sum(moves))


def fewest_nodes(cluster: Cluster) -> int | None:
    """Return the fewest new nodes of the first pool that hold all waiting pods."""
    model, size = cp_model.CpModel(), cluster.nodes[0].size
    waiting = [(each.requests, n) for each in cluster.workloads if (n := each.nodes.count(""))]
    used = [model.new_bool_var("") for _ in range(sum(count for _, count in waiting))]
    pods = [[model.new_int_var(0, count, "") for _ in used] for _, count in waiting]
    for (_, count), by_node in zip(waiting, pods, strict=True):
        model.add(sum(by_node) == count)
    for number, is_used in enumerate(used):
        model.add_implication(is_used, used[max(number - 1, 0)])
        for place, amount in enumerate(size):
            needs = (
                each[place] * row[number] for (each, _), row in zip(waiting, pods, strict=True)
            )
            model.add(sum(needs) <= amount * is_used)
    return _minimum(model, sum(used))
