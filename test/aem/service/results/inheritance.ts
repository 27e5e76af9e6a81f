import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  encodeFiles,
  type FileRequest,
  type ListRequest,
  type ResultEntry,
} from '../../../../aem/data/results/index.ts'
import type { UnitOrder } from '../../../../aem/protocol/index.ts'
import { inheritResults } from '../../../../aem/service/results/inherited-results.ts'

/** The results of each element of an array. */
export type Elements = readonly Iterable<ResultEntry>[]

export const SUBMITTED_AT_MS = 1e12 - 60_000

export const jobIdAt = (at: number): string => 'abc'[at]!.repeat(26)

/** Applies the results of arrays to a sandbox, and returns the warnings. Each file has its `text`, or else `x`. All but the first array have `labels`. */
export function inherit(
  sandbox: string,
  jobs: readonly Elements[],
  { labels = {} as Record<string, string>, hasFormerDefaults = false } = {},
): Promise<string[]> {
  const elementsOf = (id: string): Elements => jobs['abc'.indexOf(id[0]!)]!
  const elementOf = (unitId: string): string => /_(\d)/.exec(unitId)![1]!
  const plans = {
    outlineOf: async (id: string) => ({
      name: id,
      labels: id === jobIdAt(0) ? {} : labels,
      submittedAtMs: SUBMITTED_AT_MS,
    }),
    unitsOf: async (id: string) =>
      elementsOf(id).map((_, element) => ({
        unitId: `${id}_${element}.1.0`,
        element,
        index: 0,
        node: 'node',
        hasExited: true,
      })),
  }
  const router = {
    async *list({ unitIds }: ListRequest) {
      // Nodes answer in any order.
      for (const unitId of unitIds.toReversed()) {
        for (const entry of elementsOf(unitId)[Number(elementOf(unitId))]!) yield { type: 'entry', unitId, entry }
        yield { type: 'end', unitId, replica: 'node' }
      }
    },
    read: async ({ files }: FileRequest) =>
      encodeFiles(files, async function* ({ unitId, name }) {
        const entries = elementsOf(unitId)[Number(elementOf(unitId))]!
        yield Buffer.from(Array.isArray(entries) ? entries.find((entry) => entry.name === name).text : 'x')
      }),
  }
  const earlierJobs = jobs.map((_, at) => jobIdAt(at))
  const order = { statement: {}, folder: { here: true }, earlierJobs, hasFormerDefaults } as unknown as UnitOrder
  const dependencies = { plans, router } as unknown as Parameters<typeof inheritResults>[0]
  const path = mkdtempSync(join(tmpdir(), 'roost-unit-'))
  return inheritResults(dependencies, order, { path, work: sandbox }, new AbortController().signal).finally(() =>
    rmSync(path, { recursive: true }),
  )
}
