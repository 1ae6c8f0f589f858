"""GenApi: access to a camera's features by name, using its GenICam XML feature file.

The package is independent of the transport: `NodeMap` only needs an object that reads and writes
registers. It was written from the public schema and from real cameras' files. Where those are
ambiguous it follows the standard's reference implementation, except for operator precedence (see
`formula`).
"""

from fieldcam.camera.genapi.bases import FloatFeature, IntegerFeature
from fieldcam.camera.genapi.choices import BooleanFeature, CommandFeature, EnumerationFeature
from fieldcam.camera.genapi.feature import Access
from fieldcam.camera.genapi.feature_file import FeatureFile, extract_xml, load_feature_file
from fieldcam.camera.genapi.node_map import Entry, NodeMap, declared_entries, present_entries
from fieldcam.camera.genapi.registers import NoCamera, Registers

__all__ = [
    "Access",
    "BooleanFeature",
    "CommandFeature",
    "Entry",
    "EnumerationFeature",
    "FeatureFile",
    "FloatFeature",
    "IntegerFeature",
    "NoCamera",
    "NodeMap",
    "Registers",
    "declared_entries",
    "extract_xml",
    "load_feature_file",
    "present_entries",
]
