// SPDX-License-Identifier: Apache-2.0
// The web worker behind the search box. It replaces the theme's worker, and exchanges the same messages.
//
// The theme's worker treats every word as a prefix and ranks each section alone, so a question such as "how do I
// remove someone" finds headings that start with "how" or "i". This worker drops such words, stems the others,
// and prefers the pages that contain most of them. docs/tools/site_search.toml has the weights and keywords of pages.
importScripts('lunr.js')

const [SETUP, READY, QUERY, RESULT] = [0, 1, 2, 3]
const FIELD_WEIGHTS = {pageTitle: 5, keywords: 4, heading: 2, text: 1}
const [MAX_PAGES, MAX_SECTIONS, EXCERPT_CHARS] = [20, 4, 170]
const FILLER = new Set('quorumseal someone somebody something want need way use using please s t m don doesn'.split(' '))

const stem = word => lunr.stemmer(new lunr.Token(word.toLowerCase())).toString()
const wordsIn = text => text.toLowerCase().replace(/&#?\w+;/g, ' ').match(/[a-z0-9]+/g) ?? []
const withoutTags = html => html.replace(/<\/?(p|li|pre)>/g, ' ').replace(/<[^>]*>/g, '')
const sum = numbers => numbers.reduce((total, number) => total + number, 0)
let sections, index

function buildIndex(documents) {
  sections = documents.map(section => ({
    ...section, page: section.location.split('#')[0], title: withoutTags(section.title), text: withoutTags(section.text),
  }))
  const builder = new lunr.Builder()
  builder.pipeline.add(lunr.stopWordFilter, lunr.stemmer)
  builder.b(0) // Ignore lengths. Most sections have no page title, so every page title would count as very long.
  for (const [field, boost] of Object.entries(FIELD_WEIGHTS)) builder.field(field, {boost})
  sections.forEach(({location, page, title, text, tags}, id) => builder.add({
    id, text: wordsIn(text),
    ...location == page ? {pageTitle: wordsIn(title), keywords: wordsIn(tags.join(' '))} : {heading: wordsIn(title)},
  }))
  index = builder.build()
}

/** Find the sections that contain a word. An unknown word may be unfinished or mistyped. */
function findWord(word) {
  const attempts = [[stem(word)], [`${word}*`], [`${word.slice(0, -1)}*`], [stem(word), {editDistance: 1}]]
  for (const [term, options] of attempts.slice(0, word.length > 4 ? 4 : 2)) {
    const hits = index.query(query => query.term(term, options))
    if (hits.length) return hits
  }
  return []
}

/** Return the matching pages, best first. Each page is a list of its matching sections, best first. */
function search(query) {
  const words = [...new Set(wordsIn(query))].filter(word => lunr.stopWordFilter(word) && !FILLER.has(word))
  const scores = new Map(), stems = new Set() // Each matching section has one score for each word.
  words.forEach((word, position) => {
    for (const {ref, score, matchData} of findWord(word)) {
      if (!scores.has(sections[ref])) scores.set(sections[ref], words.map(() => 0))
      scores.get(sections[ref])[position] = score
      for (const term of Object.keys(matchData.metadata)) stems.add(term)
    }
  })
  const rate = byWord => sum(byWord) * byWord.filter(Boolean).length / words.length
  // An error code or a whole command leads straight to its entry in the reference.
  const names = [query.trim(), ...query.match(/\w+\.\w+/g) ?? []]
  const isNamed = ({title}) => /^(\w+\.\w+$|quorumseal )/.test(title) && names.includes(title)
  const pages = new Map()
  for (const [section, byWord] of scores) {
    const page = pages.get(section.page) ?? {found: [], best: byWord}
    page.found.push({...section, score: isNamed(section) ? 1e6 : rate(byWord)})
    page.best = page.best.map((score, position) => Math.max(score, byWord[position]))
    pages.set(section.page, page)
  }
  for (const page of pages.values()) {
    page.found.sort((a, b) => b.score - a.score)
    page.score = (2 * page.found[0].score + rate(page.best)) * page.found[0].boost
  }
  const ranked = [...pages.values()].sort((a, b) => b.score - a.score).slice(0, MAX_PAGES)
  return ranked.map(({found}) => present(found.slice(0, MAX_SECTIONS), stems))
}

/** Highlight the matches in a page's sections, and add the page itself, which the theme shows above them. */
function present(found, stems) {
  const mark = html => html.replace(/&#?\w+;|[a-z0-9]+/gi, word => stems.has(stem(word)) ? `<mark>${word}</mark>` : word)
  const excerpt = text => {
    const sentences = text.trim().split(/(?<=\.)\s+/)
    const rest = sentences.slice(Math.max(0, sentences.findIndex(sentence => mark(sentence) != sentence))).join(' ')
    return rest.length > EXCERPT_CHARS ? rest.slice(0, EXCERPT_CHARS).replace(/\s+\S*$/, ' …') : rest
  }
  const top = sections.find(section => section.location == found[0].page)
  if (!found.some(section => section.location == top.location)) found.push({...top, score: 0})
  return found.map(({location, title, text, score}) => ({location, title: mark(title), text: mark(excerpt(text)), score, terms: {}}))
}

onmessage = ({data: {type, data}}) => {
  if (type == SETUP) buildIndex(data.docs)
  postMessage(type == QUERY ? {type: RESULT, data: {items: search(data)}} : {type: READY})
}
