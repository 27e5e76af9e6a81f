import { PassThrough } from 'node:stream'
import { boundedLines, lineStream } from '../../lib/http/index.ts'
import { attributeText } from '../../lib/terminal/index.ts'
import type { Fetch, WholeGrid } from '../../overlay/contract/index.ts'
import {
  asRoostError,
  attributeOf,
  errorFromRecord,
  knownAttribute,
  parseUserExpression,
  RoostError,
  type Attributes,
  type Discovery,
  type PeerId,
  type Runtime,
} from '../../overlay/index.ts'
import {
  watchLineSchema,
  type AttributeSummary,
  type Core,
  type Diagnosis,
  type SearchSurface,
  type SummaryRequest,
} from '../api/index.ts'
import { diagnose } from './diagnosis.ts'

const SUMMARY_COUNT_MAX = 20_000
const HEARTBEAT_MS = 10_000
/** A reader that falls this far behind is disconnected, and gets the current matches when it connects again. */
const UNREAD_COUNT_MAX = 25_000
/** Numbers with more distinct values than this are counted in ranges. */
const BUCKET_COUNT_MAX = 12

export interface SearchDependencies {
  readonly nodes: Pick<Discovery, 'list' | 'find' | 'watchQuery'>
  readonly grid: WholeGrid
  readonly network: { readonly runtime: Runtime; peerFetch(peer: PeerId): Fetch }
  readonly core: Pick<Core, 'gateway'>
}

/** Explains, summarises and watches searches for machines. */
export class MachineSearch implements SearchSurface {
  readonly #parts: SearchDependencies

  constructor(parts: SearchDependencies) {
    this.#parts = parts
  }

  diagnose(where: string, signal: AbortSignal): Promise<Diagnosis> {
    return diagnose({ ...this.#parts, runtime: this.#parts.network.runtime }, where, signal)
  }

  async summarize({ where, attribute, timeoutMs }: SummaryRequest, signal: AbortSignal): Promise<AttributeSummary> {
    const { candidates, explanation } = await this.#parts.nodes.find(
      { where, count: SUMMARY_COUNT_MAX },
      { timeoutMs, signal },
    )
    const machines = candidates.map(({ attributes }) => attributes)
    return { ...distributionOf(attribute, machines), isComplete: explanation.complete && explanation.silentCount === 0 }
  }

  watch(where: string, request: Request): Response {
    parseUserExpression(where)
    return lineStream(request, (signal) => this.#lines(where, signal))
  }

  async *#lines(where: string, signal: AbortSignal): AsyncGenerator<unknown> {
    const lines = new PassThrough({ objectMode: true })
    const write = (event: object): void => {
      if (lines.writableLength >= UNREAD_COUNT_MAX) lines.end()
      if (lines.writable) lines.write({ ...event, atMs: Date.now() })
    }
    const ended = new AbortController()
    const options = { signal: AbortSignal.any([signal, ended.signal]), onEvent: write }
    const heartbeat = setInterval(() => write({ type: 'heartbeat' }), HEARTBEAT_MS)
    void (this.#parts.nodes.watchQuery?.(where, options) ?? this.#watchAtGateway(where, options.signal, write))
      .catch((thrown: unknown) => write({ type: 'error', error: asRoostError(thrown).toJSON() }))
      .finally(() => lines.end())
    try {
      yield* lines
    } finally {
      clearInterval(heartbeat)
      ended.abort()
    }
  }

  /** Has a client's gateway run the query. */
  async #watchAtGateway(where: string, signal: AbortSignal, write: (event: object) => void): Promise<void> {
    const { network, core } = this.#parts
    try {
      const response = await network.peerFetch(await core.gateway())(
        `http://peer/find/watch?${new URLSearchParams({ where }).toString()}`,
        { signal },
      )
      for await (const text of boundedLines(response)) {
        const value = JSON.parse(text) as { error?: unknown }
        if (value.error) throw errorFromRecord(value.error)
        const line = watchLineSchema.parse(value)
        if (line.type !== 'heartbeat') write(line)
      }
    } catch (cause) {
      throw cause instanceof RoostError
        ? cause
        : new RoostError('CONNECTION_LOST', 'lost the connection to the gateway', { cause })
    }
  }
}

/** Counts an attribute's values: numbers in ascending order, and anything else with the most common first. */
export function distributionOf(name: string, machines: readonly Attributes[]): Omit<AttributeSummary, 'isComplete'> {
  const attribute = knownAttribute(name)?.name ?? name
  const values = machines.map((attributes) => attributeOf(attributes, name)).filter((value) => value !== undefined)
  const head = { attribute, machineCount: machines.length, missingCount: machines.length - values.length }
  const numbers = values.filter((value) => typeof value === 'number').sort((one, other) => one - other)
  const [min, max] = [numbers[0], numbers.at(-1)]
  if (min === undefined || max === undefined || numbers.length < values.length) {
    const buckets = tally(values.flatMap((value) => [...new Set([value].flat())].map(String)))
    return {
      ...head,
      buckets: buckets.sort((one, other) => other.count - one.count || one.label.localeCompare(other.label)),
    }
  }
  const total = numbers.reduce((sum, number) => sum + number, 0)
  const median = (numbers[(numbers.length - 1) >> 1]! + numbers[numbers.length >> 1]!) / 2
  const text = (number: number): string => attributeText(attribute, number)
  let buckets = tally(numbers.map(text))
  if (buckets.length > BUCKET_COUNT_MAX) {
    // Hardware sizes span orders of magnitude, so ranges of equal width would put most machines in the first.
    const isSkewed = min >= 0 && max > 8 * median
    const width = 2 ** Math.ceil(Math.log2((max - min) / BUCKET_COUNT_MAX))
    const ranges = Map.groupBy(numbers, (number) => Math.floor(isSkewed ? Math.log2(number) : number / width))
    buckets = Array.from(ranges.values(), (range) => ({
      label: [...new Set([text(range[0]!), text(range.at(-1)!)])].join(' to '),
      count: range.length,
    }))
  }
  return { ...head, buckets, statistics: { min, median, mean: total / numbers.length, max, total } }
}

function tally(labels: readonly string[]): AttributeSummary['buckets'] {
  return Array.from(
    Map.groupBy(labels, (label) => label),
    ([label, { length }]) => ({ label, count: length }),
  )
}
