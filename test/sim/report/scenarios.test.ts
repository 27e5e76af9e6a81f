import { expect, test } from 'vitest'
import { declaredLabel, outlineOf, quantityText, rangeText, textOf, valuesOf } from '../../../sim/report/index.ts'
import { pageOf } from '../../../sim/report/page.ts'
import { type Scenario, SCENARIOS } from '../../../sim/scenario/index.ts'
import { simulate, type SimulateOptions } from '../../../sim/simulate.ts'
import { SLOW } from '../../support/long-test.ts'

const CAMEL_CASE = /[a-z]{2}[A-Z]/

/** Settings that shorten a run. Each scenario gets those that it supports. */
const SHORT = { cycles: 6, queries: 6, share: '30%', workload: 10, kill: '30%@2' }

const CASES: [string, SimulateOptions][] = [
  ...[...SCENARIOS.keys()].map((name): [string, SimulateOptions] => [
    name,
    { files: { cycles: 1, nodes: 5 }, lab: { nodes: 2 }, directory: { protocol: 'roost', lookups: 20 } }[name] ?? {},
  ]),
  ['churn', { protocol: 'roost' }],
  ['partition', { protocol: 'central' }],
]

test.each(CASES)(
  '%s %o reports findings, then headlines and plots, in words with units',
  SLOW,
  async (name, options) => {
    const scenario = SCENARIOS.get(name)!
    const short = Object.fromEntries(
      Object.entries(SHORT).filter(([setting]) => Reflect.get(scenario.settings, setting)),
    )
    const report = await simulate(name, { nodes: Math.max(8, scenario.nodes.min), ...short, ...options })
    const unlabelled = Object.keys(valuesOf(report.sections)).filter((path) => !declaredLabel(path)?.[1])
    expect(unlabelled, 'add these results to sim/report/labels/').toEqual([])

    const outline = outlineOf(report, scenario)
    expect(outline.findings.join(' ')).toMatch(/\d/)
    expect(outline.findings.join(' '), 'findings written for this scenario').not.toContain('The run measured')
    expect(outline.headlines.rows.length).toBeGreaterThan(2)
    const [text, page] = [textOf(outline), pageOf(outline)]
    for (const visible of [text, page.replaceAll(/<style>[^]*?<\/style>|<[^>]*>/g, ' ')]) {
      expect(visible).not.toMatch(CAMEL_CASE)
      expect(visible).not.toMatch(/NaN|undefined|null|[{}]|\bp\d\d\b/)
    }
    expect(text).toMatch(/^.*\n\n- [^]*\nHeadline numbers\n[^]*[▁-█]/)
    expect(page).toMatch(/<svg[^]*Findings<\/h2><ul[^>]*>(<li>[^<]*<\/li>){1,3}<\/ul>[^]*<dl>[^]*<table/)

    const exports = [...page.matchAll(/href="data:text\/csv;charset=utf-8,([^"]*)"/g)].map(([, data]) =>
      decodeURIComponent(data!),
    )
    expect(exports).toHaveLength(outline.plots.length)
    for (const [at, { axis, points }] of outline.plots.entries()) {
      const [header, ...rows] = exports[at]!.trimEnd().split('\n')
      expect(header).toContain(`${axis[0]} (${axis[1]})`)
      expect(rows).toEqual(points.map(({ value }) => expect.stringContaining(`,${value}`)))
    }
  },
)

const OWN: Scenario = {
  name: 'own',
  summary: 'lookups',
  nodes: { min: 1, max: 1, default: 1 },
  settings: {},
  play: async () => ({
    keyLookup: { replyMs: { p99: 2_500 }, hitShare: 0.5, hops: null, series: { hitShare: [0.2, 0.5] } },
  }),
}

test("derives labels, units and plots from the field names of a researcher's scenario", async () => {
  expect(outlineOf(await simulate(OWN), OWN)).toMatchObject({
    findings: ['The run measured 99th percentile of reply time: 2.5 s; hit share: 50%.'],
    plots: [
      {
        axis: ['Hit share', 'share'],
        points: [
          { x: 1, value: 0.2 },
          { x: 2, value: 0.5 },
        ],
      },
    ],
  })
})

test("uses a scenario's own labels and findings, and survives a mistake in them", async () => {
  const result = await simulate(OWN)
  const report = {
    labels: { 'keyLookup.hitShare': ['Cache hits', 'share'] },
    headlines: ['keyLookup.hitShare'],
    findings: () => ['{keyLookup.hitShare} hit.', 'It took {keyLookup.hops}.'],
  } as const
  expect(outlineOf(result, { ...OWN, report })).toMatchObject({
    findings: ['50% hit.'],
    headlines: { rows: [['Cache hits', '50%']] },
  })
  expect(outlineOf(result, { ...OWN, report: { findings: () => JSON.parse('{') } }).findings[0]).toContain('but failed')
  await expect(simulate({ ...OWN, report: { labels: { a: ['A'] as never } } })).rejects.toThrow('words and a unit')
})

test('reports a timeout as one, and not as a time of -1', async () => {
  const overlay = { joinMs: -1, joinAgreement: 0.5, lossAgreement: 1, returnAgreement: 1 }
  const text = textOf(outlineOf({ ...(await simulate(OWN)), sections: { overlay } }, OWN))
  expect(text).toMatch(/did not converge in time: 50%[^]*Time to agree after joining +n\/a/)
})

test('formats quantities without hiding a loss or mixing units', () => {
  expect(quantityText(0.99996, 'share')).toBe('99.996%')
  expect(quantityText(3.5341, 'hops', 0.004)).toBe('3.534 ± 0.004 hops')
  expect(quantityText(1, 'cycles')).toBe('1 cycle')
  expect(rangeText(900, 3_400, 'bytes/s')).toBe('900 to 3,400 bytes/s')
})
