// Moves the focus between the cells of the mesh matrix with the arrow keys. The matrix is a single tab
// stop, because it has too many cells to tab through.

/** For each key: the attribute that the cells of one line share, and the direction along that line. */
const moves = new Map([
  ["ArrowLeft", { line: "data-row", step: -1 }],
  ["ArrowRight", { line: "data-row", step: 1 }],
  ["ArrowUp", { line: "data-column", step: -1 }],
  ["ArrowDown", { line: "data-column", step: 1 }],
]);

document.addEventListener("keydown", (event) => {
  const cell = event.target;
  const move = moves.get(event.key);
  if (!move || event.altKey || event.metaKey || !(cell instanceof SVGAElement) || !cell.matches(".cell")) return;
  event.preventDefault();
  const line = [...document.querySelectorAll(`a.cell[${move.line}="${cell.getAttribute(move.line)}"]`)];
  const next = line[line.indexOf(cell) + move.step];
  if (next instanceof SVGAElement) next.focus();
});
