"""The dialog for each line of the Setup screen, and the change that its answer makes."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import date
from functools import partial

from textual.app import App

from fieldcam._util.text import fold_name
from fieldcam._version import EARLIEST_DAY
from fieldcam.errors import FieldcamError, InputError
from fieldcam.formats.spreadsheets.routes import read_route
from fieldcam.season.commands import answers
from fieldcam.season.commands.errors import SetupApprovalError
from fieldcam.types import TAG_SIZE_MM, Setting
from fieldcam.types.plausibility import format_setting_warning
from fieldcam.types.trunks import check_load, parse_girth_mm
from fieldcam.ui.tui.dialogs.basic import ChoiceDialog, Field, FormDialog, YesNoDialog
from fieldcam.ui.tui.dialogs.file_picker import FileDialog
from fieldcam.ui.tui.dialogs.trees import TreeTable
from fieldcam.ui.tui.text.setup import (
    Subject,
    format_spray,
    format_treatment,
    format_visit,
)
from fieldcam.workflows.walk import messages
from fieldcam.workflows.walk.setup import (
    MAX_TREES,
    SetupState,
    TreeInfo,
    WalkSetup,
    check_new_block,
    check_trees,
    format_typical_load,
)

Change = Callable[[], str]
"""A function that writes a change and returns a status message."""
SEASON_RANGE = (1900, 2200)
TABLE_SUFFIXES = (".csv", ".txt", ".tsv", ".xlsx", ".xls", ".ods")
GIRTH = Setting.TRUNK_GIRTH_MM
BLOOM, TARGET = Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TARGET_FRUIT_PER_TREE


def apply_change(change: Change, submit: Callable[[Change], object]) -> messages.Message:
    """Apply a change and return the event that reports its outcome.

    Args:
        change: The change to apply.
        submit: Queues the change again if it needed approval and the operator gave it.
    """
    try:
        return messages.Done(change())
    except SetupApprovalError as pending:
        apply = pending.apply

        def approve() -> None:
            submit(apply)

        return messages.ApprovalRequested(f"{pending} Continue?", approve)
    except InputError as refusal:
        return messages.Refused(str(refusal))
    except FieldcamError as error:
        return messages.StorageFailed(error)


def _fold_list(text: str) -> str:
    return ",".join(fold_name(answers.parse_text(part)) for part in text.split(","))


def _parse_plausible(setting: Setting, text: str) -> float | None:
    """Parse an optional setting, raising InputError if it is one that needs approval."""
    value = answers.parse_positive(text) if text.strip() else None
    if warning := format_setting_warning(setting, value):
        raise InputError(warning, "If it is right, leave it empty and enter it later in Setup.")
    return value


@dataclass(frozen=True, slots=True)
class SetupDialogs:
    """The setup dialogs. `submit` receives the change that the operator enters."""

    app: App[None]
    setup: WalkSetup
    state: SetupState
    submit: Callable[[Change], object]

    def ask(self, subject: Subject) -> None:
        """Open the dialog that edits one line of the Setup screen."""
        {
            Subject.OPERATOR: self.ask_operator,
            Subject.BLOCK: self.ask_block,
            Subject.FACTS: self.ask_details,
            Subject.TAGS: self.ask_tag_size,
            Subject.TREES: self.ask_trees,
            Subject.TREATMENTS: self.ask_treatment,
            Subject.BLOOM: self.ask_bloom,
            Subject.TARGET: self.ask_target,
            Subject.TRUNK: self.ask_trunk,
            Subject.DENSITY: self.ask_density,
            Subject.SPRAYS: self.ask_sprays,
            Subject.VISITS: self.ask_visit_date,
            Subject.ROUTE: self.ask_route,
        }[subject]()

    def ask_operator(self) -> None:
        """Ask for the operator."""
        known = self.state.operators

        def change(name: str) -> Change:
            return partial(self.setup.sign_in, answers.parse_name(name, "The operator"))

        def ask_new() -> None:
            self._ask_form("Who is the operator?", [Field("Name")], change)

        def choose_known(index: int) -> None:
            self.submit(change(known[index]))

        self._ask_choice("Who is the operator?", known, "New operator", choose_known, ask_new)

    def ask_block(self) -> None:
        """Ask for an existing or new block."""
        known = self.state.blocks

        def choose_known(index: int) -> None:
            self.submit(partial(self.setup.choose_block, known[index]))

        self._ask_choice("Which block?", known, "New block", choose_known, self.ask_new_block)

    def ask_new_block(self) -> None:
        """Ask for all that a new block's forecast needs, and for an unknown operator."""
        fields = [
            Field("Name", check=partial(answers.parse_name, what="The block")),
            Field("Variety"),
            Field(Subject.BLOOM, check=partial(_parse_plausible, BLOOM)),
            Field(Subject.TARGET, check=partial(_parse_plausible, TARGET)),
        ]
        if self.state.operator is None:
            fields.append(Field("Your name"))
        question = "A block is one variety in one orchard in one season. Only its name is required."
        self._ask_form(question, fields, self._make_block_change)

    def ask_details(self) -> None:
        """Ask for the block's orchard, variety and season."""
        if (block := self.state.block) is None:
            return
        fields = [
            Field("Orchard", block.orchard),
            Field("Variety", block.variety),
            Field("Season (year)", str(block.season or self.state.day.year)),
            Field("Reason (optional)"),
        ]
        self._ask_form(f"Details of block {block.name}:", fields, self._make_details_change)

    def ask_tag_size(self) -> None:
        """Ask for the tag size."""

        def change(size: str) -> Change:
            return partial(
                self.setup.set_setting, Setting.TAG_SIZE_MM, answers.parse_tag_size_mm(size)
            )

        current = self.state.get_setting(Setting.TAG_SIZE_MM) or TAG_SIZE_MM
        field = Field("Side in mm", f"{current:g}", answers.parse_tag_size_mm)
        self._ask_form(
            "How long is one side of the black square on the block's tags?", [field], change
        )

    def ask_trees(self) -> None:
        """Ask for the number of sampled trees."""

        def change(count: str) -> Change:
            wanted = answers.parse_count(count, 1, MAX_TREES)
            check_trees(wanted, len(self.state.trees), self.state.planned)
            return partial(self.setup.set_trees, wanted)

        question = "How many trees are sampled? Count only those with clusters that you measure."
        self._ask_form(question, [Field("Trees")], change)

    def ask_treatment(self) -> None:
        """Ask for a tree, and then for its treatment and replicate."""

        def chosen(index: int | None) -> None:
            if index is None:
                return
            tree = self.state.trees[index]

            def change(*texts: str) -> Change:
                return partial(
                    self.setup.set_treatment, tree.label, *map(answers.parse_text, texts)
                )

            fields = [Field("Treatment", tree.treatment), Field("Replicate", tree.replicate)]
            self._ask_form(f"Tree {tree.label}:", fields, change)

        lines = list(map(format_treatment, self.state.trees))
        self.app.push_screen(ChoiceDialog("Which tree do you want to correct?", lines), chosen)

    def ask_bloom(self) -> None:
        """Ask for the bloom count of all trees and of each one."""
        question = "How many bloom clusters does each tree have?"
        self._ask_by_tree(question, BLOOM, answers.parse_positive)

    def ask_target(self) -> None:
        """Ask for the target crop load."""
        question = "How many apples should a tree carry at harvest?"
        self._ask_number(question, TARGET, self.state.get_setting(TARGET))

    def ask_trunk(self) -> None:
        """Ask for the trunk girth of all trees and of each one."""
        question = "Enter each trunk's girth (12.6 cm) or diameter (d 4 cm)."
        self._ask_by_tree(question, GIRTH, parse_girth_mm)

    def ask_density(self) -> None:
        """Ask for the target number of fruit per cm² of trunk cross section.

        It applies if there is no target per tree.
        """
        usual = "" if self.state.block is None else format_typical_load(self.state.block.variety)
        asked = "What is the target in apples per cm² of trunk cross-section (TCSA)?"
        if usual:
            asked += f"\n{usual.strip()}"
        name = Setting.TARGET_FRUIT_PER_CM2
        known = self.state.get_setting(name)
        self._ask_number(asked, name, known, lambda text: check_load(answers.parse_positive(text)))

    def ask_sprays(self) -> None:
        """Ask for a spray to add or remove, or whether there was none."""
        known = self.state.sprays

        def ask_new() -> None:
            today = self.state.day.isoformat() if self.state.day >= EARLIEST_DAY else ""
            day = Field("Date", today, self._parse_day)
            product = Field("Product", check=partial(answers.parse_name, what="The product"))
            fields = [day, product, Field("Rate, with unit")]
            question = "Thinning spray:"
            if names := ", ".join(self.state.treatments):
                question = (
                    f"Thinning spray. If it was not for all trees, name its treatments ({names})."
                )
                fields.append(Field("Treatments", check=self._parse_treatments))
            self._ask_form(question, fields, self._make_spray_change)

        def ask_to_remove(index: int) -> None:
            spray = known[index]

            def answered(yes: bool | None) -> None:
                if yes:
                    self.submit(partial(self.setup.remove_spray, spray))

            self.app.push_screen(YesNoDialog(f"Remove {format_spray(spray)}?"), answered)

        def answer_first(index: int | None) -> None:
            if index is not None:
                self.submit(self.setup.mark_unsprayed) if index else ask_new()

        if known or self.state.is_unsprayed:
            lines = [f"{format_spray(spray)}   (press Enter to remove)" for spray in known]
            self._ask_choice("Sprays", lines, "New spray", ask_to_remove, ask_new)
        else:
            choices = ["Yes, enter the spray", "No, there was no spray"]
            question = "Has this block had a thinning spray this season?"
            self.app.push_screen(ChoiceDialog(question, choices), answer_first)

    def ask_visit_date(self) -> None:
        """Ask for a visit and its correct date."""
        known = self.state.visits

        def chosen(index: int | None) -> None:
            if index is None:
                return
            visit = known[index]

            def change(day: str, reason: str) -> Change:
                corrected = self._parse_day(day)
                return partial(
                    self.setup.correct_day, visit.day, corrected, answers.parse_text(reason)
                )

            fields = [
                Field("Date", visit.day.isoformat(), self._parse_day),
                Field("Reason (optional)"),
            ]
            self._ask_form(
                f"What is the correct date for the visit on {visit.day}?", fields, change
            )

        lines = list(map(format_visit, known))
        self.app.push_screen(ChoiceDialog("Which visit has the wrong date?", lines), chosen)

    def ask_route(self) -> None:
        """Ask for a route file."""

        def change(name: str) -> Change:
            return partial(self.setup.plan_route, read_route(answers.parse_path(name)))

        question = (
            "Choose a table (CSV, .xlsx, .ods) with the columns tree and tag, in walking"
            " order. Without one, each tag is added to the route when it is first"
            " visited."
        )
        self.app.push_screen(FileDialog(question, change, TABLE_SUFFIXES), self._submit_answer)

    def _make_block_change(
        self, name: str, variety: str, bloom: str, target: str, operator: str = ""
    ) -> Change:
        """Validate the new-block form and return a function that creates the block."""
        name = answers.parse_name(name, "The block")
        check_new_block(name, self.state.blocks)
        operator = operator.strip() and answers.parse_name(operator, "The operator")
        settings = {BLOOM: _parse_plausible(BLOOM, bloom), TARGET: _parse_plausible(TARGET, target)}
        season = max(self.state.day, EARLIEST_DAY).year

        def create() -> str:
            if operator:
                self.setup.sign_in(operator)
            message = self.setup.create_block(name, "", answers.parse_text(variety), season)
            for setting, value in settings.items():
                if value is not None:
                    self.setup.set_setting(setting, value)
            return message

        return create

    def _make_details_change(self, orchard: str, variety: str, season: str, reason: str) -> Change:
        orchard, variety, reason = map(answers.parse_text, (orchard, variety, reason))
        year = answers.parse_count(season, *SEASON_RANGE)
        return partial(self.setup.correct_block, orchard, variety, year, reason)

    def _parse_day(self, text: str) -> date:
        return answers.parse_day(text, self.state.day)

    def _parse_treatments(self, text: str) -> tuple[str, ...]:
        """Return the treatments in a comma-separated list. Their names may contain commas too."""
        rest = f",{_fold_list(text)},"
        found = set()
        for name in sorted(self.state.treatments, key=len, reverse=True):
            if (item := f",{_fold_list(name)},") in rest:
                found.add(name)
                rest = rest.replace(item, ",")
        if unknown := rest.strip(","):
            names = ", ".join(self.state.treatments)
            raise InputError(f'There is no treatment "{unknown}".', f"Choose from {names}.")
        return tuple(sorted(found))

    def _make_spray_change(self, day: str, product: str, rate: str, treatments: str = "") -> Change:
        spray = self._parse_day(day), answers.parse_name(product, "The product")
        treated = self._parse_treatments(treatments)
        return partial(self.setup.add_spray, *spray, answers.parse_text(rate), treated)

    def _ask_by_tree(self, question: str, name: Setting, read: Callable[[str], float]) -> None:
        """Open the table of trees for a setting. `read` parses the entered text."""

        def save(value: float | None, tree: TreeInfo | None) -> None:
            key = None if tree is None else tree.label
            self.submit(partial(self.setup.set_setting, name, value, key, is_approved=True))

        self.app.push_screen(TreeTable(question, name, read, self.state, save))

    def _ask_number(
        self,
        question: str,
        name: Setting,
        known: float | None,
        read: Callable[[str], float] = answers.parse_positive,
    ) -> None:
        """Ask for the block's numeric setting `name`.

        `known` is the current value, and `read` parses the entered text. An empty field clears the
        setting.
        """

        def change(text: str) -> Change:
            return partial(self.setup.set_setting, name, read(text) if text.strip() else None)

        self._ask_form(
            question, [Field("Number", "" if known is None else f"{known:.12g}")], change
        )

    def _ask_form(
        self, question: str, fields: Sequence[Field], make: Callable[..., Change]
    ) -> None:
        self.app.push_screen(FormDialog(question, fields, make), self._submit_answer)

    def _submit_answer(self, change: Change | None) -> None:
        if change is not None:
            self.submit(change)

    def _ask_choice(
        self,
        question: str,
        lines: Sequence[str],
        other: str,
        chosen: Callable[[int], None],
        otherwise: Callable[[], None],
    ) -> None:
        """Offer the choices `lines` plus a final option labeled `other`.

        `chosen` is called with the index of a chosen line, and `otherwise` for the final option. If
        `lines` is empty, `otherwise` is called without asking.
        """

        def answered(index: int | None) -> None:
            if index is not None:
                otherwise() if index == len(lines) else chosen(index)

        if lines:
            self.app.push_screen(ChoiceDialog(question, [*lines, other]), answered)
        else:
            otherwise()
