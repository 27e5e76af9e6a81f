import * as Plot from '@observablehq/plot'
import { DOMParser } from 'linkedom'
import type { PlotData, PlotPoint } from './outline.ts'
import { quantityText, scaleFor, titleOf } from './quantity.ts'
import { extentOf } from './text.ts'

const WIDTH_PX = 540
const HEIGHT_PX = 250
const AXIS_PX = 42
const LEFT_PX = 60
const LEGEND_ROW_PX = 18
const BAR_PX = 30
const CHAR_PX = 7
/** The horizontal offset between the error bars of different lines, which would otherwise hide each other. */
const DODGE_PX = 5
/** Longer series are thinned to this many points, which is invisible at the plot's width. Exports have all points. */
const POINT_COUNT_MAX = 1_000
/** Lines of up to this many points get markers. */
const MARKER_COUNT_MAX = 30
/** An axis whose values span at least this factor is logarithmic. */
const LOG_FACTOR = 50
/** Colours that are legible on white and on black. Lines also differ in their dashes or markers. */
const COLOURS = ['#3b7ddd', '#e08214', '#4d9f6f', '#b04a9c', '#888888', '#56b4e9', '#c9493a', '#a89a1c']
const MARKERS = ['circle', 'square', 'triangle', 'diamond', 'star', 'wye']
const DASHES = ['none', '6 3', '2 3']

/** Renders a plot as a standalone SVG document, with a legend if it has named lines. */
export function svgOf(plot: PlotData): string {
  const [words, unit] = plot.axis
  const [name, size] = scaleFor(extentOf(plot.points.map(({ value }) => value))[1], unit)
  const points = bounded(plot).map(({ value, low, high, ...rest }) => ({
    ...rest,
    value: value / size,
    low: (low ?? value) / size,
    high: (high ?? value) / size,
  }))
  const label = titleOf([words, name])
  const svg = Plot.plot({
    document: new DOMParser().parseFromString('<svg/>', 'image/svg+xml') as unknown as NonNullable<
      Plot.PlotOptions['document']
    >,
    width: WIDTH_PX,
    marginBottom: AXIS_PX,
    style: { background: 'none', fontSize: '12px' },
    ariaLabel: plot.title,
    ...(plot.kind === 'bars' ? bars(plot, points, label) : lines(plot, points, label)),
  })
  svg.setAttribute('xmlns', 'http://www.w3.org/2000/svg')
  return String(svg)
}

type Scaled = PlotPoint & { readonly low: number; readonly high: number }

/** Cuts intervals off where the quantity ends: at 0, and for shares at 100%. */
function bounded({ points, axis: [, unit] }: PlotData): PlotPoint[] {
  const [least, most] = extentOf(points.map(({ value }) => value))
  return points.map((point) => ({
    ...point,
    low: Math.max(least < 0 ? -Infinity : 0, point.low ?? point.value),
    high: Math.min(unit === 'share' && most <= 1 ? 1 : Infinity, point.high ?? point.value),
  }))
}

function bars(plot: PlotData, points: Scaled[], label: string): Plot.PlotOptions {
  const text = plot.points.map(({ value }) => quantityText(value, plot.axis[1]))
  return {
    height: 50 + BAR_PX * points.length,
    marginLeft: Math.min(WIDTH_PX / 2, 16 + CHAR_PX * Math.max(...points.map(({ x }) => String(x).length))),
    marginRight: 70,
    x: { label, labelAnchor: 'center', labelArrow: 'none', grid: true, ticks: 5, tickFormat: tick },
    y: { label: null, domain: points.map(({ x }) => x), type: 'band', padding: 0.25 },
    marks: [
      Plot.barX(points, { x: 'value', y: 'x', fill: COLOURS[0]! }),
      Plot.text(points, { x: 'value', y: 'x', text, textAnchor: 'start', dx: 5 }),
    ],
  }
}

function lines(plot: PlotData, points: Scaled[], label: string): Plot.PlotOptions {
  const groups = Map.groupBy(points, ({ line }) => line)
  const domain = [...(plot.lines ?? groups.keys())]
  const events = [...(plot.events ?? [])]
  const isMeans = plot.kind === 'means'
  const legend = legendOf(domain, isMeans)
  return {
    height: HEIGHT_PX + legend.heightPx,
    marginBottom: AXIS_PX + legend.heightPx,
    marginLeft: LEFT_PX,
    marginTop: 36,
    x: { labelAnchor: 'center', labelArrow: 'none', labelOffset: AXIS_PX - 6, ...xScale(plot) },
    y: { labelArrow: 'none', grid: true, ticks: 5, tickFormat: tick, ...yScale(plot, points, label) },
    color: { type: 'ordinal', domain, range: COLOURS },
    ...(isMeans && { symbol: { domain, range: MARKERS } }),
    marks: [
      legend.marks,
      events.length === 0
        ? []
        : [
            Plot.ruleX(events, { x: 'x', strokeOpacity: 0.5, strokeDasharray: '3 3' }),
            Plot.text(events, { x: 'x', text: 'name', frameAnchor: 'top', dy: -14 }),
          ],
      [...groups.values()].map((own, at) =>
        isMeans ? meanMarks(own, DODGE_PX * (at - (groups.size - 1) / 2)) : seriesMarks(own, at),
      ),
    ],
  }
}

/** Lays out a legend below the axis. The library's own legend is HTML, which a downloaded plot would lack. */
function legendOf(names: readonly string[], hasSymbols: boolean): { marks: Plot.Markish[]; heightPx: number } {
  const marks: Plot.Markish[] = []
  let [dx, heightPx] = [Infinity, 0]
  for (const line of names.filter(Boolean)) {
    const widthPx = CHAR_PX * (line.length + 3)
    if (dx + widthPx > WIDTH_PX - LEFT_PX) [dx, heightPx] = [0, heightPx + LEGEND_ROW_PX]
    const place = { frameAnchor: 'bottom-left', dy: AXIS_PX + heightPx - LEGEND_ROW_PX / 2 } as const
    marks.push(
      Plot.dot([{ line }], { ...place, dx, r: 4, fill: 'line', ...(hasSymbols && { symbol: 'line' }) }),
      Plot.text([{ line }], { ...place, dx: dx + 9, text: 'line', lineAnchor: 'middle' }),
    )
    dx += widthPx
  }
  return { marks, heightPx }
}

function seriesMarks(all: Scaled[], index: number): Plot.Markish[] {
  const points = all.filter((_, at) => at % Math.ceil(all.length / POINT_COUNT_MAX) === 0)
  const isSampled = points.some(({ low, high }) => low < high)
  return [
    isSampled ? Plot.areaY(points, { x: 'x', y1: 'low', y2: 'high', fill: 'line', fillOpacity: 0.2 }) : null,
    Plot.line(points, { x: 'x', y: 'value', stroke: 'line', strokeDasharray: DASHES[index % DASHES.length]! }),
    points.length <= MARKER_COUNT_MAX ? Plot.dot(points, { x: 'x', y: 'value', fill: 'line', r: 2 }) : null,
  ]
}

function meanMarks(points: Scaled[], dx: number): Plot.Markish[] {
  const isNumeric = typeof points[0]!.x === 'number'
  return [
    isNumeric ? Plot.line(points, { x: 'x', y: 'value', stroke: 'line', sort: 'x', dx }) : null,
    Plot.ruleX(points, { x: 'x', y1: 'low', y2: 'high', stroke: 'line', strokeWidth: 1.5, dx }),
    Plot.dot(points, { x: 'x', y: 'value', fill: 'line', symbol: 'line', r: 4, dx }),
  ]
}

function xScale({ kind, xTitle: label, points }: PlotData): Plot.ScaleOptions {
  const values = [...new Set(points.map(({ x }) => x))]
  if (typeof values[0] === 'string') return { label, type: 'point', domain: values }
  const [least, most] = extentOf(values.map(Number))
  if (kind === 'series') return { label, zero: true, ticks: Math.min(10, most), tickFormat: tick }
  const scale = { inset: 24, tickFormat: tick, ...(values.length <= 6 && { ticks: values }) }
  return isWide(least, most) ? { ...scale, type: 'log', label: `${label}, log scale` } : { ...scale, label }
}

/** Chooses the y range. It starts at 0, except for shares near 100% and for means of very different sizes. */
function yScale({ kind, axis: [, unit] }: PlotData, points: readonly Scaled[], label: string): Plot.ScaleOptions {
  const [least, most] = extentOf(points.flatMap(({ low, high }) => [low, high]))
  if (unit === 'share' && least >= 50 && most <= 100)
    return { label, domain: [Math.min(95, 5 * Math.floor(least / 5)), 100] }
  if (kind === 'means' && unit !== 'share' && isWide(least, most)) {
    const [first, last] = [Math.floor(Math.log10(least)), Math.ceil(Math.log10(most))]
    const ticks = Array.from({ length: last - first + 1 }, (_, at) => 10 ** (first + at))
    return { label: `${label}, log scale`, type: 'log', domain: [10 ** first, 10 ** last], ticks }
  }
  return least === 0 && most === 0 ? { label, domain: [0, 1] } : { label, nice: 5, zero: true }
}

function isWide(least: number, most: number): boolean {
  return least > 0 && most >= LOG_FACTOR * least
}

function tick(value: number): string {
  return value.toLocaleString('en-US', { maximumSignificantDigits: 6, notation: value >= 1e6 ? 'compact' : 'standard' })
}
