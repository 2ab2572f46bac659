"""A contract for import-linter: no file imports itself by way of others.

The built-in contract ``acyclic_siblings`` treats a package as one module, but public modules such as ``yr.object_ref``
lie between the folders of a private package.
"""

from __future__ import annotations

from graphlib import CycleError, TopologicalSorter
from typing import Any

from importlinter import Contract, ContractCheck, fields, output
from importlinter.application.contract_utils import AlertLevel, remove_ignored_imports


class NoCircles(Contract):
    """Counts all imports, also those inside functions and those for types."""

    ignored_imports: Any = fields.SetField(subfield=fields.ImportExpressionField(), required=False)

    def check(self, graph: Any, verbose: bool, **kwargs: Any) -> ContractCheck:
        """Look for one circle."""
        remove_ignored_imports(graph, self.ignored_imports, AlertLevel.ERROR)
        needs = {module: graph.find_modules_directly_imported_by(module) - {module} for module in graph.modules}
        try:
            TopologicalSorter(needs).prepare()
        except CycleError as e:
            return ContractCheck(kept=False, metadata={"circle": e.args[1]})
        return ContractCheck(kept=True)

    def render_broken_contract(self, check: ContractCheck) -> None:
        """Print the circle."""
        output.print_error(" is imported by ".join(check.metadata["circle"]))
