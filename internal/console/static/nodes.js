// A preview applies the settings for which it was made. Hide it when the user edits the settings, so
// that the page never offers to apply something other than what the form shows.
document.getElementById("change-settings")?.addEventListener("input", () => {
  document.getElementById("preview")?.setAttribute("hidden", "");
});
