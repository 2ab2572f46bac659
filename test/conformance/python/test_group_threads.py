"""The threads in which the concurrency groups of an instance run."""

import threading

import yr


@yr.instance(concurrency_groups={"io": 1, "compute": 2})
class Worker:
    def __init__(self):
        self.first, self.barrier = threading.current_thread().name, threading.Barrier(4)

    def thread(self, meet=False):
        if meet:
            self.barrier.wait(30)
        return threading.current_thread().name

    @yr.method(concurrency_group="io")
    def declared(self):
        return threading.current_thread().name, self.first


def meet_in_all_groups(worker):
    methods = [worker.thread, *(worker.thread.with_options(concurrency_group=g) for g in ("io", "compute", "compute"))]
    return yr.get([method.invoke(True) for method in methods])


def test_each_group_keeps_its_own_threads(config):
    config.edition = "0.5"
    yr.init(config)
    worker = Worker.invoke()
    default, io, *compute = meet_in_all_groups(worker)
    assert set(yr.get([worker.declared.invoke() for _ in range(200)])) == {(io, default)}
    assert set(yr.get([worker.thread.invoke() for _ in range(200)])) == {default}
    assert yr.get(worker.declared.with_options(concurrency_group="compute").invoke())[0] in compute


def test_without_an_edition_groups_share_their_threads(driver):
    assert sorted(meet_in_all_groups(Worker.invoke())) == [f"yr-task-{number}" for number in range(4)]
