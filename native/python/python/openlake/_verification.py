"""The result of comparing a linked bucket with its remote."""

from dataclasses import dataclass

# The remote still has the object, or has one more. A kind that a newer node adds counts as a fault.
_INFORMATIONAL_KINDS = ("Archived", "RemoteOnly")


@dataclass(frozen=True, slots=True)
class Difference:
    """`kind` is Missing, Different, Unlisted, Unreadable, Archived or RemoteOnly."""

    key: str
    kind: str
    reason: str
    repaired: bool


@dataclass(frozen=True, slots=True)
class Verification:
    """`objects` and `bytes` count what was compared."""

    objects: int
    bytes: int
    differences: tuple[Difference, ...]

    @property
    def ok(self) -> bool:
        """Whether every difference was repaired, or is only an archived or additional object at the remote."""
        return all(each.repaired or each.kind in _INFORMATIONAL_KINDS for each in self.differences)
