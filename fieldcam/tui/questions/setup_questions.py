"""The dialog for each line of the Set-up screen, and the change that its answer makes."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from textual.app import App

from fieldcam import EARLIEST_DAY
from fieldcam.errors import BadInput, FieldcamError
from fieldcam.exchange.route_table import read_route
from fieldcam.session.doubt import ConfirmationRequired
from fieldcam.session.set_up.setting_up import (
    MAX_TREES,
    SetUp,
    SetUpState,
    TreeFacts,
    check_new_block,
    check_trees,
)
from fieldcam.session.set_up.trunks import checked_load, girth_mm, usual_load
from fieldcam.tui.questions import answers
from fieldcam.tui.questions.asking import AskYes
from fieldcam.tui.questions.file_picker import AskFile
from fieldcam.tui.questions.forms import AskChoice, AskForm, Field
from fieldcam.tui.text.setup_telling import Subject, spray_line, tree_line, trunk_line, visit_line
from fieldcam.values import TAG_SIZE_MM, EntryId, Setting, events

Change = Callable[[], str]
"""A function that writes a change and returns a status message."""
SEASONS = (1900, 2200)
TABLES = (".csv", ".txt", ".tsv", ".xlsx", ".ods")
GIRTH = Setting.TRUNK_GIRTH_MM
BLOOM, TARGET = Setting.BLOOM_CLUSTERS_PER_TREE, Setting.TARGET_FRUIT_PER_TREE


def carried_out(change: Change, submit: Callable[[Change], object]) -> events.LiveEvent:
    """Apply a change and return the event that reports its outcome.

    Args:
        change: The change to apply.
        submit: Queues the change again if it needed confirmation and the operator gave it.
    """
    try:
        return events.Done(change())
    except ConfirmationRequired as pending:
        apply = pending.apply

        def confirm() -> None:
            submit(apply)

        return events.Doubted(f"{pending} Continue?", confirm)
    except BadInput as refusal:
        return events.Refused(str(refusal))
    except FieldcamError as error:
        return events.StorageTrouble(error)


@dataclass(frozen=True, slots=True)
class Questions:
    """The setup dialogs. `submit` receives the change that the operator enters."""

    app: App[None]
    setup: SetUp
    state: SetUpState
    take: Callable[[Change], object]

    def ask(self, subject: Subject) -> None:
        """Open the dialog for one line."""
        {
            Subject.OPERATOR: self.operator,
            Subject.BLOCK: self.block,
            Subject.FACTS: self.facts,
            Subject.TAGGED: self.tagged,
            Subject.TAGS: self.tags,
            Subject.TREES: self.trees,
            Subject.BLOOM: self.bloom,
            Subject.TARGET: self.target,
            Subject.TRUNK: self.trunk,
            Subject.DENSITY: self.density,
            Subject.PRICE: self.price,
            Subject.SPRAYS: self.sprays,
            Subject.VISITS: self.visits,
            Subject.ROUTE: self.route,
        }[subject]()

    def operator(self) -> None:
        """Ask for the operator."""
        known = self.state.operators

        def change(name: str) -> Change:
            return partial(self.setup.sign_in, answers.name(name, "The operator"))

        def someone_new() -> None:
            self._form("Who is the operator?", [Field("Name")], change)

        def known_one(index: int) -> None:
            self.take(change(known[index]))

        self._choose("Who is the operator?", known, "New operator", known_one, someone_new)

    def block(self) -> None:
        """Ask for an existing or new block."""
        known = self.state.blocks

        def known_one(index: int) -> None:
            self.take(partial(self.setup.choose_block, known[index]))

        def another() -> None:
            season = Field("Season (year)", str(max(self.state.day, EARLIEST_DAY).year))
            name = Field("Name", check=partial(answers.name, what="The block"))
            fields = [name, Field("Orchard"), Field("Variety"), season]
            self._form("A block is one variety of one orchard in one season.", fields, self._block)

        self._choose("Which block?", known, "New block", known_one, another)

    def facts(self) -> None:
        """Ask for the block's orchard, variety and season."""
        if (block := self.state.block) is None:
            return
        fields = [
            Field("Orchard", block.orchard),
            Field("Variety", block.variety),
            Field("Season (year)", str(block.season or self.state.day.year)),
            Field("Reason (optional)"),
        ]
        self._form(f"Details of block {block.name}:", fields, self._facts)

    def tagged(self) -> None:
        """Ask whether the block has tags."""

        def chosen(index: int | None) -> None:
            if index is not None:
                self.take(partial(self.setup.walk_without_tags, bool(index)))

        lines = ["Yes: the same clusters on every walk", "No: about 120 clusters on each walk"]
        self.app.push_screen(AskChoice("Are the block's clusters tagged?", lines), chosen)

    def tags(self) -> None:
        """Ask for the tag size."""

        def change(size: str) -> Change:
            return partial(self.setup.set_number, Setting.TAG_SIZE_MM, answers.tag_size_mm(size))

        said = self.state.number(Setting.TAG_SIZE_MM) or TAG_SIZE_MM
        field = Field("Side in mm", f"{said:g}", answers.tag_size_mm)
        self._form("How long is one side of the black square on the block's tags?", [field], change)

    def trees(self) -> None:
        """Ask for the number of trees."""

        def change(count: str) -> Change:
            wanted = answers.count(count, 1, MAX_TREES)
            check_trees(wanted, len(self.state.trees), self.state.planned)
            return partial(self.setup.set_trees, wanted)

        self._form("How many trees does the block have?", [Field("Trees")], change)

    def bloom(self) -> None:
        """Ask for the bloom count of one tree or all trees."""
        trees = self.state.trees

        def of_tree(index: int) -> None:
            tree = trees[index]
            known = tree.bloom_clusters
            self._number(f"Bloom clusters on tree {tree.label}?", BLOOM, known, tree=tree)

        def of_every_tree() -> None:
            self._wanted("Bloom clusters per tree, counted or estimated?", BLOOM)

        lines = [tree_line(tree) for tree in trees]
        self._choose("Bloom clusters", lines, "All trees", of_tree, of_every_tree)

    def target(self) -> None:
        """Ask for the target crop load."""
        self._wanted("How many apples should a tree carry at harvest?", TARGET)

    def trunk(self) -> None:
        """Ask for the trunk girth of one tree or all trees."""
        trees, how = self.state.trees, "Girth with unit (12.6 cm) or diameter (d 4 cm)."

        def of_tree(index: int) -> None:
            tree = trees[index]
            asked = f"How thick is the trunk of tree {tree.label}? {how}"
            self._girth(asked, tree.girth_mm, tree)

        def of_every_tree() -> None:
            self._girth(f"How thick is a typical trunk? {how}", self.state.number(GIRTH))

        lines = [trunk_line(tree) for tree in trees]
        self._choose("Trunks", lines, "All trees", of_tree, of_every_tree)

    def density(self) -> None:
        """Ask for the target per cm2 TCSA, which applies if there is no target per tree."""
        usual = "" if self.state.block is None else usual_load(self.state.block.variety)
        asked = f"Apples per cm\N{SUPERSCRIPT TWO} of trunk cross-section (TCSA)?{usual}"
        name = Setting.TARGET_FRUIT_PER_CM2
        known = self.state.number(name)
        self._number(asked, name, known, lambda text: checked_load(answers.above_zero(text)))

    def price(self) -> None:
        """Ask for the price per apple."""
        asked = "What is the price of one apple at harvest? Enter a number, in any currency."
        self._wanted(asked, Setting.PRICE_PER_FRUIT)

    def sprays(self) -> None:
        """Ask for a spray to add or remove."""
        known = self.state.sprays

        def another() -> None:
            today = self.state.day.isoformat() if self.state.day >= EARLIEST_DAY else ""
            day = Field("Date", today, answers.day)
            product = Field("Product", check=partial(answers.name, what="The product"))
            fields = [day, product, Field("Rate, with unit")]
            self._form("Thinning spray:", fields, self._spray)

        def strike(index: int) -> None:
            spray = known[index]

            def answered(yes: bool | None) -> None:
                if yes:
                    self.take(partial(self.setup.strike_spray, spray.id))

            self.app.push_screen(AskYes(f"Remove {spray_line(spray)}?"), answered)

        lines = [f"{spray_line(spray)}   (Enter, then Y, removes it)" for spray in known]
        self._choose("Sprays", lines, "New spray", strike, another)

    def visits(self) -> None:
        """Ask for a visit and its correct date."""
        known, said = self.state.visits, self.state.corrections

        def chosen(index: int | None) -> None:
            if index is None:
                return
            visit = known[index]

            def change(day: str, why: str) -> Change:
                corrected = answers.day(day)
                return partial(self.setup.correct_day, visit.id, corrected, answers.words(why))

            fields = [
                Field("Date", visit.day.isoformat(), answers.day),
                Field("Reason (optional)"),
            ]
            self._form(f"Correct date of the visit of {visit.day}:", fields, change)

        lines = [visit_line(visit, said.get(visit.id)) for visit in known]
        self.app.push_screen(AskChoice("Which visit has the wrong date?", lines), chosen)

    def route(self) -> None:
        """Ask for a route file."""

        def change(name: str) -> Change:
            return partial(self.setup.plan_route, read_route(answers.file(name)))

        question = (
            "Choose a table (CSV, .xlsx, .ods) with the columns tree and tag, in walking"
            " order. Without one, each tag is added to the route when it is first"
            " photographed."
        )
        self.app.push_screen(AskFile(question, change, TABLES), self._answered)

    def _block(self, name: str, orchard: str, variety: str, season: str) -> Change:
        named = answers.name(name, "The block")
        facts = self._facts_of(orchard, variety, season)
        check_new_block(named, self.state.blocks)
        return partial(self.setup.new_block, named, *facts)

    def _facts(self, orchard: str, variety: str, season: str, why: str) -> Change:
        facts = self._facts_of(orchard, variety, season)
        return partial(self.setup.correct_block, *facts, answers.words(why))

    def _facts_of(self, orchard: str, variety: str, season: str) -> tuple[str, str, int]:
        return answers.words(orchard), answers.words(variety), answers.count(season, *SEASONS)

    def _spray(self, day: str, product: str, rate: str) -> Change:
        found = answers.name(product, "The product")
        return partial(self.setup.add_spray, answers.day(day), found, answers.words(rate))

    def _wanted(self, question: str, name: Setting) -> None:
        """Ask for a block-wide setting."""
        self._number(question, name, self.state.number(name))

    def _girth(self, question: str, known_mm: float | None, tree: TreeFacts | None = None) -> None:
        self._number(question, GIRTH, known_mm, girth_mm, tree)

    def _number(
        self,
        question: str,
        name: Setting,
        known: float | None,
        read: Callable[[str], float] = answers.above_zero,
        tree: TreeFacts | None = None,
    ) -> None:
        """Ask for a numeric setting. An empty field clears it."""
        key: EntryId | None = None if tree is None else tree.id

        def change(text: str) -> Change:
            value = read(text) if text.strip() else None
            return partial(self.setup.set_number, name, value, key)

        per_unit, unit = (10, " cm") if name is GIRTH else (1, "")
        field = Field("Number", "" if known is None else f"{known / per_unit:.12g}{unit}")
        self._form(question, [field], change)

    def _form(self, question: str, fields: Sequence[Field], make: Callable[..., Change]) -> None:
        self.app.push_screen(AskForm(question, fields, make), self._answered)

    def _answered(self, change: Change | None) -> None:
        if change is not None:
            self.take(change)

    def _choose(
        self,
        question: str,
        lines: Sequence[str],
        other: str,
        chosen: Callable[[int], None],
        otherwise: Callable[[], None],
    ) -> None:
        """Offer a list plus one other option, which is chosen directly if the list is empty."""

        def answered(index: int | None) -> None:
            if index is not None:
                otherwise() if index == len(lines) else chosen(index)

        if lines:
            self.app.push_screen(AskChoice(question, [*lines, other]), answered)
        else:
            otherwise()
