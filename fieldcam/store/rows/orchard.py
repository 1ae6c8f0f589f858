"""Rows for devices, operators, blocks, trees, clusters, routes and sprays."""

from dataclasses import dataclass
from datetime import date
from typing import ClassVar

from fieldcam.store.rows.base import BlockSubject, Row, match_columns
from fieldcam.types import EntryId, Setting


@dataclass(frozen=True, slots=True)
class Device(Row):
    """An installation of fieldcam, which has its own sequence of rows."""

    table: ClassVar[str] = "device"
    machine: str
    """A hash of the machine ID."""
    name: str


@dataclass(frozen=True, slots=True)
class DeviceName(Row):
    """The name that an office gives a device, which also admits the device's rows."""

    table: ClassVar[str] = "device_name"
    key: ClassVar[str] = match_columns("device")
    device: EntryId
    name: str


@dataclass(frozen=True, slots=True)
class Operator(Row):
    """A person who walks the orchard."""

    table: ClassVar[str] = "operator"
    name: str


@dataclass(frozen=True, slots=True)
class Block(Row):
    """One variety of one orchard in one season."""

    table: ClassVar[str] = "block"
    name: str
    orchard: str = ""
    variety: str = ""
    season: int = 0
    """The calendar year, or 0 if unknown."""


@dataclass(frozen=True, slots=True)
class BlockDetails(Row):
    """A correction of a block's orchard, variety and season."""

    table: ClassVar[str] = "block_correction"
    undo_label: ClassVar[str] = "the block details"
    applies_to: ClassVar[BlockSubject] = BlockSubject()
    key: ClassVar[str] = match_columns("block")
    block: EntryId
    orchard: str
    variety: str
    season: int


@dataclass(frozen=True, slots=True)
class BlockName(Row):
    """A new name of a block."""

    table: ClassVar[str] = "block_name"
    undo_label: ClassVar[str] = "the renaming"
    key: ClassVar[str] = match_columns("block")
    block: EntryId
    name: str


@dataclass(frozen=True, slots=True)
class BlockMerge(Row):
    """The statement that a block is part of another, or that it is a separate one."""

    table: ClassVar[str] = "block_merge"
    undo_label: ClassVar[str] = "the merge or split"
    key: ClassVar[str] = match_columns("block")
    block: EntryId
    target: EntryId | None = None
    """None keeps the block apart even from one with the same details."""


@dataclass(frozen=True, slots=True)
class Tree(Row):
    """A tree of a block."""

    table: ClassVar[str] = "tree"
    follows_merges: ClassVar[bool] = True
    undo_label: ClassVar[str] = "the trees"
    applies_to: ClassVar[BlockSubject] = BlockSubject()
    block: EntryId
    label: str


@dataclass(frozen=True, slots=True)
class TreeRename(Row):
    """The statement that a removed tree lives on as another, with its settings and tags."""

    table: ClassVar[str] = "tree_rename"
    undo_label: ClassVar[str] = "the trees"
    key: ClassVar[str] = match_columns("tree")
    tree: EntryId
    successor: EntryId


@dataclass(frozen=True, slots=True)
class Cluster(Row):
    """The assignment of a block's tag to a tree. The latest row wins."""

    table: ClassVar[str] = "cluster"
    follows_merges: ClassVar[bool] = True
    undo_label: ClassVar[str] = "the route position"
    applies_to: ClassVar[BlockSubject] = BlockSubject()
    key: ClassVar[str] = match_columns("block", "tag_id")
    block: EntryId
    tag_id: int
    tree: EntryId | None = None


@dataclass(frozen=True, slots=True)
class Route(Row):
    """The planned walking order of a block. Clusters learned later are added to it."""

    table: ClassVar[str] = "route"
    follows_merges: ClassVar[bool] = True
    undo_label: ClassVar[str] = "the route"
    applies_to: ClassVar[BlockSubject] = BlockSubject()
    key: ClassVar[str] = match_columns("block")
    block: EntryId
    tag_ids: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class BlockSetting(Row):
    """A numeric setting of a block or tree. A value of 0 clears it."""

    table: ClassVar[str] = "block_setting"
    follows_merges: ClassVar[bool] = True
    undo_label: ClassVar[str] = "the setting"
    applies_to: ClassVar[BlockSubject] = BlockSubject()
    key: ClassVar[str] = match_columns("block", "tree", "name")
    block: EntryId
    name: Setting
    value: float
    tree: EntryId | None = None


@dataclass(frozen=True, slots=True)
class Spray(Row):
    """A thinning spray."""

    table: ClassVar[str] = "spray"
    follows_merges: ClassVar[bool] = True
    undo_label: ClassVar[str] = "the spray"
    applies_to: ClassVar[BlockSubject] = BlockSubject()
    block: EntryId
    sprayed_on: date
    product: str
    rate: str = ""
    """The rate as entered, including its unit."""
