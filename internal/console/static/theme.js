// Applies the saved theme. This script blocks rendering, so that the page never flashes in the other theme.
try {
  document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "system";
} catch {
  // The browser blocks storage, so the page follows the system.
}
