// The theme's Copy button copies a block's attribute data-copy, if it has one. For a terminal session,
// that is its commands: the lines after "$ ", and those that continue them after a backslash.
for (const code of document.querySelectorAll("pre > code")) {
  if (!code.closest(".language-console") && !code.textContent.startsWith("$ ")) continue;
  const commands = code.textContent.match(/^\$ (.*\\\n)*.*/gm) ?? [];
  code.dataset.copy = commands.map((command) => command.slice(2)).join("\n");
}
