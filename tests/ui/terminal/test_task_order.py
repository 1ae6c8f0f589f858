"""A worker starts at the same point in a terminal as in the tests."""

import asyncio

from fieldcam.ui.terminal.base_app import BaseApp


class WorkerApp(BaseApp[list[str]]):
    """An app that ends with the order in which its handler and its worker ran."""

    def on_mount(self) -> None:
        order = []

        async def work() -> None:
            order.append("worker")
            self.exit(order)

        self.run_worker(work())
        order.append("handler")


def test_worker_starts_after_the_handler_that_creates_it() -> None:
    """Textual starts tasks eagerly in a terminal, but never in `run_test`."""
    assert asyncio.run(WorkerApp().run_async(headless=True)) == ["handler", "worker"]
