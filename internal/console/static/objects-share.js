// Copies a new share link to the clipboard.

const field = /** @type {HTMLInputElement} */ (document.getElementById("share-url"));
const button = /** @type {HTMLButtonElement} */ (document.getElementById("share-copy"));

field.addEventListener("focus", () => field.select());
button.addEventListener("click", async () => {
  try {
    await navigator.clipboard.writeText(field.value);
    button.querySelector("span")?.replaceChildren("Copied");
  } catch {
    field.focus(); // The browser denies access to the clipboard, so the user must copy the selection.
  }
});
button.focus();
