"""Prints the figures that bench/cpp.sh has left in a directory: medians of the rounds, and their ratios."""

import sys
from collections import defaultdict
from pathlib import Path
from statistics import median


def read(file: Path) -> dict[tuple[str, str], float]:
    """The median of each figure, by name and unit."""
    rounds = defaultdict(list)
    for line in file.read_text().splitlines() if file.exists() else ():
        if line.count("\t") == 2:
            name, value, unit = line.split("\t")
            rounds[name, unit].append(float(value))
    return {figure: median(values) for figure, values in rounds.items()}


def show(value: float, unit: str) -> str:
    """Three digits, or all before the point."""
    return f"{value:,.0f} {unit}" if value >= 100 else f"{value:.3g} {unit}"


def main() -> None:
    """Prints a table in Markdown."""
    floors, ours, rays = (read(Path(sys.argv[1], f"{name}.tsv")) for name in ("floor", "yr", "ray"))
    print("| | yr | floor | yr / floor | Ray | yr is faster by |\n|---|---|---|---|---|---|")
    for (name, unit), value in ours.items():
        floor = "memcpy," + name.partition(",")[2] if name.startswith("put") else "echo"
        least, ray = floors.get((floor, unit)), rays.get((name, unit))
        cells = [name, show(value, unit)]
        cells += [f"{floor.partition(',')[0]} {show(least, unit)}", f"{value / least:.1f}"] if least else ["", ""]
        cells += [show(ray, unit), f"{ray / value if unit == 'us' else value / ray:.1f}"] if ray else ["", ""]
        print("|", " | ".join(cells), "|")
    goal = 2.5 * floors["echo", "us"] + ours["round trip to the node", "us"]
    print(f"\nThe goal for a call is 2.5 echos and a round trip to the node: {show(goal, 'us')}.")


if __name__ == "__main__":
    main()
