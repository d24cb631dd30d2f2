// Steps in the sheets for export and import.

/** Chooses a file in the import sheet, and the person who is the user. */
export async function startImport(page, files, me) {
  await page.getByRole("button", { name: "New chat" }).click();
  await page.getByRole("button", { name: "Import a chat" }).click();
  await page.getByLabel("Choose the file").setInputFiles(files);
  await page.getByRole("radio", { name: me }).check();
  await page.getByRole("button", { name: "Import", exact: true }).click();
}

/** Imports a chat, and opens it. */
export async function importChat(page, files, me) {
  await startImport(page, files, me);
  await page.getByRole("button", { name: "Open the chat" }).click();
}

/** Exports the open conversation with its files. */
export async function exportChat(page) {
  await page.getByRole("button", { name: "Actions", exact: true }).click();
  await page.getByRole("menuitem", { name: "Export chat" }).click();
  await page.getByRole("button", { name: "Export", exact: true }).click();
}
