"""Tapping the viewfinder's page of a driven app."""

from fieldcam.ui.tui.screens.check_screen import CheckingPage
from fieldcam.ui.web.presenter import PagePresenter
from fieldcam.ui.web.protocol import PageContent, Tap
from support.screens import AppDriver


class Phone:
    """The page of a driven app, without the network."""

    def __init__(self, driven: AppDriver) -> None:
        assert isinstance(driven.app.screen, CheckingPage)
        self._driven = driven
        self.presenter = PagePresenter(driven.app.screen)

    @property
    def content(self) -> PageContent:
        return self.presenter.build_update().content

    @property
    def tokens(self) -> dict[str, str]:
        content = self.content
        buttons = *content.main_buttons, *content.other_buttons, *content.choices
        rows = {f"row {row.number}": row.token for row in content.rows}
        return rows | {button.label: button.token for button in buttons}

    async def tap(self, *labels: str) -> None:
        for label in labels:
            await self.send(Tap(self.tokens[label]))

    async def send(self, tap: Tap) -> None:
        self._driven.app.call_later(self.presenter.handle_tap, tap)
        await self._driven.settle()
