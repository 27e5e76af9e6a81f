import { ASSUMPTIONS_TITLE, LEAD_COUNT, type Outline, plotCsv, type PlotData, type Table } from './outline.ts'
import { svgOf } from './plot.ts'
import { capitalised } from './quantity.ts'

/** Renders a report as a self-contained HTML page without scripts. It supports dark mode and printing. */
export function pageOf({
  title,
  summary,
  warnings,
  findings,
  headlines,
  notes,
  assumptions,
  plots,
  tables,
  replay,
  experiment,
}: Outline): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>roost sim ${escapeHtml(title)}</title>
<style>${CSS}</style>
</head>
<body>
<header>
<h1>${escapeHtml(title)}</h1>
<p class="note">${escapeHtml(capitalised(summary))}.</p>
</header>
<main>
${warnings.map((warning) => `<p class="warning"><strong>Warning.</strong> ${escapeHtml(warning)}</p>`).join('')}
<div class="lead">
${plots[0] ? figureOf(plots[0]) : ''}
<section><h2>Findings</h2>${listOf(findings.slice(0, LEAD_COUNT))}</section>
</div>
${headlines.columns ? tableOf(headlines) : cardsOf(headlines)}
${listOf(findings.slice(LEAD_COUNT))}
<p class="note">${escapeHtml(notes.join(' ')).replaceAll(/`(.+?)`/g, '<code>$1</code>')}</p>
${assumptions.length > 0 ? `<h2>${ASSUMPTIONS_TITLE}</h2>${listOf(assumptions)}` : ''}
<p class="note">To repeat: <code>${escapeHtml(replay)}</code></p>
${plots.length > 1 ? '<h2>More plots</h2>' : ''}
<div class="plots">
${plots.slice(1).map(figureOf).join('\n')}
</div>
<h2>Details</h2>
<div class="tables">
${tables.map(tableOf).join('\n')}
</div>
${experiment ? experimentSection(experiment) : ''}
</main>
</body>
</html>
`
}

function experimentSection(text: string): string {
  const link = `<a download="experiment.yaml" href="data:application/yaml;charset=utf-8,${encodeURIComponent(text)}">Download it</a>`
  return `<h2>Experiment file</h2><p>${link}, and run <code>roost sim sweep experiment.yaml</code>.</p><pre>${escapeHtml(text)}</pre>`
}

function listOf(findings: readonly string[]): string {
  const items = findings.map((sentence) => `<li>${escapeHtml(sentence)}</li>`).join('')
  return items && `<ul class="findings">${items}</ul>`
}

function cardsOf({ rows }: Table): string {
  const cards = rows.map(
    ([label = '', value = '']) => `<div><dt>${escapeHtml(label)}</dt><dd>${escapeHtml(value)}</dd></div>`,
  )
  return `<dl>${cards.join('')}</dl>`
}

function figureOf(plot: PlotData): string {
  const name = plot.title.toLowerCase().replaceAll(/[^a-z\d]+/g, '-')
  const link = (extension: string, type: string, text: string): string =>
    `<a download="${name}.${extension}" href="data:${type};charset=utf-8,${encodeURIComponent(text)}">${extension.toUpperCase()}</a>`
  const svg = svgOf(plot)
  const links = `<span>Download ${link('svg', 'image/svg+xml', svg)} ${link('csv', 'text/csv', plotCsv(plot))}</span>`
  return `<section class="plot"><header><h3>${escapeHtml(plot.title)}</h3>${links}</header>${svg}</section>`
}

/** A table with more columns of values is split, so that it fits a screen or a sheet of paper. */
const COLUMN_COUNT_MAX = 6

function tableOf({ title, columns, rows }: Table): string {
  if (columns === undefined) return tablePartOf({ title, rows })
  const length = Math.ceil((columns.length - 1) / COLUMN_COUNT_MAX)
  const width = Math.ceil((columns.length - 1) / length)
  return Array.from({ length }, (_, part) => {
    const cut = ([label = '', ...cells]: readonly string[]): string[] => [
      label,
      ...cells.slice(part * width, (part + 1) * width),
    ]
    return tablePartOf({
      title: part === 0 ? title : `${title}, continued`,
      columns: cut(columns),
      rows: rows.map(cut),
    })
  }).join('\n')
}

function tablePartOf({ title, columns, rows }: Table): string {
  if (rows.length === 0) return ''
  const head = columns
    ? `<thead><tr>${columns.map((name) => `<th scope="col">${escapeHtml(name)}</th>`).join('')}</tr></thead>`
    : ''
  const lines = rows.map(
    ([label = '', ...cells]) =>
      `<tr><th scope="row">${escapeHtml(label)}</th>${cells.map((cell) => `<td>${escapeHtml(cell)}</td>`).join('')}</tr>`,
  )
  const table = `<table><caption>${escapeHtml(title)}</caption>${head}<tbody>${lines.join('')}</tbody></table>`
  return columns ? `<div class="wide" tabindex="0">${table}</div>` : table
}

/** Escapes text for HTML content and quoted attributes. */
function escapeHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;')
}

const CSS = `
:root { --ink: #1b1b1b; --paper: #fff; --line: #d8d8d8; --soft: #f4f4f2; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6e6e6; --paper: #161616; --line: #3a3a3a; --soft: #222; } }
body { margin: 2rem auto; max-width: 72rem; padding: 0 1rem; font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); }
h1, h2, h3 { line-height: 1.2; }
h1 { margin-bottom: 0; overflow-wrap: anywhere; }
h2 { margin-top: 2rem; border-bottom: 1px solid var(--line); padding-bottom: 0.3rem; }
h3 { font-size: 1rem; margin: 0 0 0.5rem; }
code { background: var(--soft); padding: 0.15em 0.4em; overflow-wrap: anywhere; }
pre { background: var(--soft); padding: 0.6rem 0.9rem; overflow-x: auto; }
table { width: 100%; border-collapse: collapse; margin: 1rem 0; font-variant-numeric: tabular-nums; }
caption { text-align: left; font-weight: 600; padding-bottom: 0.3rem; }
th, td { text-align: left; padding: 0.15rem 1.5rem 0.15rem 0; border-bottom: 1px solid var(--line); font-weight: 400; vertical-align: top; }
td { overflow-wrap: anywhere; }
thead th { font-weight: 600; vertical-align: bottom; }
dl { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(45%, 16rem), 1fr)); gap: 0.75rem; }
dl div { background: var(--soft); padding: 0.6rem 0.9rem; border-radius: 6px; }
dd { margin: 0; font-size: 1.4rem; font-weight: 600; }
.findings { font-size: 1.05rem; padding-left: 1.2rem; }
.findings li { margin-bottom: 0.3rem; }
.note { opacity: 0.8; font-size: 0.9rem; }
.wide { grid-column: 1 / -1; overflow-x: auto; font-size: 0.85rem; }
.wide td, .wide tbody th { white-space: nowrap; }
.wide td, .wide th { padding-right: 0.9rem; }
.plots, .tables { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(100%, 30rem), 1fr)); gap: 1.5rem 3rem; align-items: start; }
.plot header { display: flex; justify-content: space-between; gap: 1rem; }
.plot span { font-size: 0.85rem; white-space: nowrap; }
.plot { break-inside: avoid; }
.lead { display: flex; flex-wrap: wrap; gap: 1rem 3rem; margin: 1.5rem 0; }
.lead > section { flex: 2 1 18rem; }
.lead > .plot { flex: 3 1 30rem; }
.lead svg { width: 100%; }
.lead h2 { margin-top: 0; }
.warning { background: var(--soft); border-left: 4px solid #e08214; padding: 0.5rem 0.9rem; overflow-wrap: anywhere; }
@media print {
  :root { --ink: #000; --paper: #fff; --line: #bbb; --soft: #fff; }
  body { margin: 0; max-width: none; font-size: 10pt; }
  .plot span { display: none; }
  .wide td, .wide tbody th { white-space: normal; }
  h2 { break-after: avoid; }
  table { break-inside: avoid; }
  .plots { grid-template-columns: 1fr 1fr; gap: 1rem; }
}
`
