"""Nodes that have a stretch of the camera's address space to themselves."""

from collections.abc import Sequence

from fieldcam.camera.genapi.access import Access
from fieldcam.camera.genapi.elements import MAX_ADDRESS, Element, parse_address, parse_integer
from fieldcam.camera.genapi.feature import Feature, Numeric, parse_enum
from fieldcam.camera.genapi.registers import Caching, RegisterRange, Registers
from fieldcam.errors import FeatureAccessError, FeatureFileError

MAX_REGISTER_BYTES = 2**20


class RegisterNode(Feature):
    """A node backed by a register, which is read and written through the cache."""

    @property
    def address(self) -> int:
        """The sum of all address terms in the file."""
        return self._memoize("address", self._compute_address)

    @property
    def length(self) -> int:
        """The length in bytes."""
        found = self._memoize("length", lambda: self._number_under("Length"))
        length = 0 if found is None else self._to_int(found)
        if not 0 < length <= MAX_REGISTER_BYTES:
            raise FeatureFileError(
                f"The camera's feature file gives the register {self.name} an invalid"
                f" length of {length} bytes."
            )
        return length

    @property
    def _big_endian(self) -> bool:
        return self._element.child_text("Endianess") == "BigEndian"

    def _load(self) -> bytes:
        span = self._range()
        data = self._scope.cache.find(self.name, span, self._polling_s())
        if data is None:
            data = self._registers().read(span.address, span.length)
            if len(data) != span.length:
                raise FeatureAccessError(
                    f"The camera returned {len(data)} instead of {span.length} bytes for"
                    f" {self.name}."
                )
            self._scope.cache.store(self.name, span, data)
        return data

    def _store(self, data: bytes) -> None:
        span = self._range()
        self._registers().write(span.address, data)
        self._scope.cache.invalidate_range(span)
        if span.caching is Caching.WRITE_THROUGH:
            self._scope.cache.store(self.name, span, data)
        self._scope.changed(self.name)

    def _own_access(self) -> Access:
        return parse_enum(Access, self._element.child_text("AccessMode"), Access.READ_ONLY)

    def _access_now(self) -> Access:
        """Return the declared access, or NOT_AVAILABLE if the port is not connected."""
        behind = self._scope.registers(self._port)
        return Access.NOT_AVAILABLE if behind is None else self._own_access()

    def _inputs(self) -> Sequence[Numeric]:
        """Return the nodes that determine the register's address and length."""
        children = self._element.all("pAddress", "pIndex", "pLength", "IntSwissKnife")
        return [self._resolve_child(child) for child in children]

    def _resolve_child(self, child: Element) -> Numeric:
        """Return the node that a child refers to or declares inline."""
        if child.tag == "IntSwissKnife":
            return self._scope.anonymous(child, self.name)
        return self._numeric(child.text)

    @property
    def _port(self) -> str:
        return self._element.child_text("pPort")

    def _registers(self) -> Registers:
        registers = self._scope.registers(self._port)
        if registers is None:
            raise FeatureAccessError(f"{self.name} is not available until an image has arrived.")
        return registers

    def _range(self) -> RegisterRange:
        caching = parse_enum(Caching, self._element.child_text("Cachable"), Caching.WRITE_THROUGH)
        return RegisterRange(self._port, self.address, self.length, caching)

    def _polling_s(self) -> float | None:
        child = self._element.first("PollingTime")
        return None if child is None else parse_integer(child) / 1000

    def _compute_address(self) -> int:
        return sum(self._address_term(child) for child in self._element.children) & MAX_ADDRESS

    def _address_term(self, child: Element) -> int:
        """Return one child's contribution to the address."""
        if child.tag == "Address":
            return parse_address(child)
        if child.tag not in ("pAddress", "pIndex", "IntSwissKnife"):
            return 0
        found = self._to_int(self._resolve_child(child).number())
        return found * self._stride(child) if child.tag == "pIndex" else found

    def _stride(self, index: Element) -> int:
        """Return the stride between indices, which defaults to the register's length."""
        offset = index.attributes.get("Offset")
        if offset is not None:
            return parse_integer(Element("Offset", {}, text=offset))
        node = index.attributes.get("pOffset")
        return self.length if node is None else self._to_int(self._numeric(node).number())
