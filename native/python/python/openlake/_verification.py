"""The result of comparing a linked bucket with its remote."""

from dataclasses import dataclass

# The remote still has the object, or has one more. A kind that a newer node adds counts as a fault.
_INFORMATIONAL_KINDS = ("Archived", "RemoteOnly")


@dataclass(frozen=True, slots=True)
class Difference:
    """A key that differs between a linked bucket and its remote.

    Attributes:
        key: The object's key.
        kind: Missing, Different, Unlisted, Unreadable, Archived or RemoteOnly.
        reason: A description of the difference.
        repaired: Whether the object was uploaded again.
    """

    key: str
    kind: str
    reason: str
    repaired: bool


@dataclass(frozen=True, slots=True)
class Verification:
    """The result of `Client.verify`.

    Attributes:
        objects: The number of compared objects.
        bytes: Their size.
        differences: The keys that differ.
    """

    objects: int
    bytes: int
    differences: tuple[Difference, ...]

    @property
    def ok(self) -> bool:
        """Whether every difference was repaired, or is only an archived or additional object at the remote."""
        return all(each.repaired or each.kind in _INFORMATIONAL_KINDS for each in self.differences)
