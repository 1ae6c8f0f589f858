"""Nodes that have a stretch of the camera's address space to themselves."""

from collections.abc import Sequence

from fieldcam.camera.genapi.access import Access
from fieldcam.camera.genapi.elements import HIGHEST_ADDRESS, Element, address, whole_number
from fieldcam.camera.genapi.feature import Feature, Numeric, one_of
from fieldcam.camera.genapi.registers import Caching, RegisterRange, Registers
from fieldcam.errors import FeatureFileInvalid, FeatureRefused

MAX_REGISTER_BYTES = 2**20


class InRegister(Feature):
    """A node backed by a register, which is read and written through the cache."""

    @property
    def address(self) -> int:
        """The sum of all address terms in the file."""
        return self._answer("address", self._work_out_address)

    @property
    def length(self) -> int:
        """The length in bytes."""
        found = self._answer("length", lambda: self._number_under("Length"))
        length = 0 if found is None else self._whole(found)
        if not 0 < length <= MAX_REGISTER_BYTES:
            raise FeatureFileInvalid(
                f"The camera's feature file gives the register {self.name} an invalid"
                f" length of {length} bytes."
            )
        return length

    @property
    def _big_endian(self) -> bool:
        return self._element.words("Endianess") == "BigEndian"

    def _load(self) -> bytes:
        place = self._place()
        data = self._scope.cache.find(self.name, place, self._polling_s())
        if data is None:
            data = self._registers().read(place.address, place.length)
            if len(data) != place.length:
                raise FeatureRefused(
                    f"The camera returned {len(data)} instead of {place.length} bytes for"
                    f" {self.name}."
                )
            self._scope.cache.remember(self.name, place, data)
        return data

    def _store(self, data: bytes) -> None:
        place = self._place()
        self._registers().write(place.address, data)
        self._scope.cache.forget_place(place)
        if place.caching is Caching.WRITE_THROUGH:
            self._scope.cache.remember(self.name, place, data)
        self._scope.changed(self.name)

    def _own_access(self) -> Access:
        return one_of(Access, self._element.words("AccessMode"), Access.READ_ONLY)

    def _access_now(self) -> Access:
        """Return the declared access, or NOT_AVAILABLE if the port is not connected."""
        behind = self._scope.registers(self._port)
        return Access.NOT_AVAILABLE if behind is None else self._own_access()

    def _feeders(self) -> Sequence[Numeric]:
        """Return the nodes that determine the register's address and length."""
        places = self._element.all("pAddress", "pIndex", "pLength", "IntSwissKnife")
        return [self._said_by(child) for child in places]

    def _said_by(self, child: Element) -> Numeric:
        """Return the node that a child refers to or declares inline."""
        if child.tag == "IntSwissKnife":
            return self._scope.anonymous(child, self.name)
        return self._numeric(child.text)

    @property
    def _port(self) -> str:
        return self._element.words("pPort")

    def _registers(self) -> Registers:
        registers = self._scope.registers(self._port)
        if registers is None:
            raise FeatureRefused(f"{self.name} is not available until an image has arrived.")
        return registers

    def _place(self) -> RegisterRange:
        caching = one_of(Caching, self._element.words("Cachable"), Caching.WRITE_THROUGH)
        return RegisterRange(self._port, self.address, self.length, caching)

    def _polling_s(self) -> float | None:
        child = self._element.first("PollingTime")
        return None if child is None else whole_number(child) / 1000

    def _work_out_address(self) -> int:
        return sum(self._part(child) for child in self._element.children) & HIGHEST_ADDRESS

    def _part(self, child: Element) -> int:
        """Return one child's contribution to the address."""
        if child.tag == "Address":
            return address(child)
        if child.tag not in ("pAddress", "pIndex", "IntSwissKnife"):
            return 0
        found = self._whole(self._said_by(child).number())
        return found * self._pitch(child) if child.tag == "pIndex" else found

    def _pitch(self, index: Element) -> int:
        """Return the stride between indices, which defaults to the register's length."""
        offset = index.attributes.get("Offset")
        if offset is not None:
            return whole_number(Element("Offset", {}, text=offset))
        node = index.attributes.get("pOffset")
        return self.length if node is None else self._whole(self._numeric(node).number())
