"""Small GenICam feature files, and in-memory registers to bind them to."""

from contextlib import ExitStack, closing
from dataclasses import dataclass, field

from fieldcam.camera.genapi.feature_file import load_feature_file
from fieldcam.camera.genapi.node_map import NodeMap

HEAD = (
    '<RegisterDescription ModelName="Made" VendorName="Test" SchemaMajorVersion="1" '
    'SchemaMinorVersion="1" xmlns="http://www.genicam.org/GenApi/Version_1_1">'
)
DEVICE = '<Port Name="Device"/>'
OPEN_MAPS = ExitStack()
"""A fixture closes these after each test."""


@dataclass
class MemoryRegisters:
    """In-memory registers that record their accesses."""

    memory: bytearray = field(default_factory=lambda: bytearray(256))
    reads: list[int] = field(default_factory=list)

    def read(self, address: int, length: int) -> bytes:
        self.reads.append(address)
        return bytes(self.memory[address : address + length])

    def write(self, address: int, data: bytes) -> None:
        self.memory[address : address + len(data)] = data


def feature_file(*nodes: str) -> bytes:
    return (HEAD + "".join(nodes) + DEVICE + "</RegisterDescription>").encode()


def node_map(*nodes: str, registers: MemoryRegisters | None = None) -> NodeMap:
    document = load_feature_file(feature_file(*nodes))
    return OPEN_MAPS.enter_context(closing(NodeMap(document, registers or MemoryRegisters())))


def register(
    name: str, address: int, *extra: str, tag: str = "IntReg", **settings: str | int | None
) -> str:
    """Build a register node; settings such as Length override the defaults."""
    usual = {
        "Address": address,
        "Length": 4,
        "AccessMode": "RW",
        "pPort": "Device",
        "Endianess": "LittleEndian",
    }
    children = "".join(f"<{k}>{v}</{k}>" for k, v in (usual | settings).items() if v is not None)
    return f'<{tag} Name="{name}">{children}{"".join(extra)}</{tag}>'


def enumeration(name: str, held_by: str, *entries: str) -> str:
    """Build an enumeration, stored in the given register, with entries numbered from 0."""
    listed = "".join(
        f'<EnumEntry Name="{entry}"><Value>{code}</Value></EnumEntry>'
        for code, entry in enumerate(entries)
    )
    return f'<Enumeration Name="{name}">{listed}<pValue>{held_by}</pValue></Enumeration>'
