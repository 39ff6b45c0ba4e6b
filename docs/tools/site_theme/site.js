// SPDX-License-Identifier: Apache-2.0
// Small improvements to the theme's pages. Every page is also readable without this script.

// The copy button of a console block copies only the commands, without their prompts and output.
const COMMAND = /^\$ ((?:.*(?:\\|\||&&)\n)*(?:.*<<-? ?['"]?(\w+)[^]*?^\2$|.*))/gm
for (const block of document.querySelectorAll('.language-console')) {
  const commands = [...block.querySelector('code').textContent.matchAll(COMMAND)].map(match => match[1])
  if (commands.length) block.dataset.copy = commands.join('\n')
}

// On a phone, site.css shows each row of a table as a card, in which each cell needs its column's heading.
for (const table of document.querySelectorAll('.md-typeset table')) {
  const headings = [...table.querySelectorAll('th')].map(heading => heading.textContent)
  if (headings.length == 2 && /^(Description|Meaning)$/.test(headings[1])) continue
  for (const cell of table.querySelectorAll('td')) cell.dataset.label = headings[cell.cellIndex]
}

// A picture links to its full size, because screenshots are hard to read on a phone.
for (const picture of document.querySelectorAll('.md-typeset img:not(a img, picture img)')) {
  const link = Object.assign(document.createElement('a'), {href: picture.src})
  picture.replaceWith(link)
  link.append(picture)
}

// The theme gives its search dialog no name for screen readers.
document.querySelector('.md-search').ariaLabel = 'Search'
