import { pick, RoostError, seededRng, type Plain, type Rng } from '../../overlay/index.ts'
import { decode, encode } from '../../node/codec/index.ts'
import { emit } from './cbor.ts'
import { mutateBytes } from './mutate-bytes.ts'
import { mutateText } from './mutate-text.ts'
import { mutateTree } from './mutate-tree.ts'
import { formOf, reasonOf } from './reason.ts'
import type { Target } from './targets.ts'

/**
 * A mutation fuzzer for parsers. A parser must return a value or throw a `RoostError` within a time limit, without side
 * effects. An input that produces a new outcome is kept for further mutation.
 */

/** Time limit per input, in thread CPU time so that machine load does not matter. */
export const READ_MS_MAX = 150
const READ_TEXT_MS_MAX = 1_000
/** Maximum number of distinct outcomes. Further outcomes count as `other`. */
const REASONS_COUNT_MAX = 1_000
/** Size of the mutation pool. When it is full, a new input replaces a random one. */
const POOL_COUNT_MAX = 256
/** Larger inputs are kept out of the pool, because they would slow the fuzzer down. */
const POOL_INPUT_BYTES_MAX = 65_536
const POOL_TEXT_BYTES_MAX = 8_192

/** An input for which the parser violated its contract. */
export interface Fault {
  readonly target: string
  readonly input: Uint8Array
  readonly what: string
}

/** The number of inputs that produced one outcome, and the shortest of them. */
export interface OutcomeStats {
  count: number
  input: Uint8Array
}

interface Verdict {
  readonly outcome: string
  readonly isAccepted?: true
  /** How the parser violated its contract, if it did. */
  readonly what?: string
}

export class Fuzzer {
  readonly target: Target
  readonly outcomes = new Map<string, OutcomeStats>()
  readonly #rng: Rng
  readonly #fields: ReadonlySet<string>
  readonly #pool: Uint8Array[]
  readonly #trees = new Map<Uint8Array, { readonly tree: unknown } | undefined>()
  inputsCount = 0
  acceptedCount = 0

  /** `options.corpus` maps outcomes to inputs, as returned by `readCorpus`. */
  constructor(target: Target, options: { readonly seed: number; readonly corpus?: ReadonlyMap<string, Uint8Array> }) {
    this.target = target
    this.#rng = seededRng(options.seed)
    const corpus = [...(options.corpus ?? [])]
    const accepted = corpus.flatMap(([outcome, input]) => (outcome.startsWith('accepted') ? [input] : []))
    this.#fields = fieldsOf([...target.seeds, ...accepted])
    this.#pool = [...target.seeds, ...corpus.map(([, input]) => input)]
    if (this.#pool.length === 0) this.#pool.push(new Uint8Array())
  }

  /** Generates and tests one input. */
  step(): Promise<Fault | undefined> {
    return this.take(this.#make())
  }

  /** Tests the given input, which may take `msMax` of CPU time. */
  async take(
    input: Uint8Array,
    msMax = this.target.isText ? READ_TEXT_MS_MAX : READ_MS_MAX,
  ): Promise<Fault | undefined> {
    this.inputsCount++
    const { outcome, isAccepted, what } = await this.#try(input, msMax)
    if (isAccepted) this.acceptedCount++
    if (what !== undefined) return { target: this.target.name, input, what }
    this.#note(outcome, input)
    return undefined
  }

  #make(): Uint8Array {
    const base = pick(this.#pool, this.#rng)!
    if (this.target.isText) {
      // Most pooled texts are rejected within a few tokens, so start from a valid seed half of the time.
      let text = this.#rng.below(2) === 0 ? pick(this.target.seeds, this.#rng)! : base
      for (let count = this.#rng.below(3) === 0 ? 3 : 1; count > 0; count--)
        text = mutateText(text, this.#rng, this.#pool)
      return text
    }
    const tree = this.target.isTree && this.#rng.below(3) > 0 ? this.#treeOf(base) : undefined
    let input = tree === undefined ? base : emit(mutateTree(tree.tree, this.#rng))
    for (let count = tree === undefined ? 1 + this.#rng.below(3) : this.#rng.below(8) === 0 ? 1 : 0; count > 0; count--)
      input = mutateBytes(input, this.#rng, this.#pool)
    // Real frames are plain Uint8Arrays. A Buffer behaves differently: its `slice` shares memory.
    return new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
  }

  #treeOf(input: Uint8Array): { readonly tree: unknown } | undefined {
    if (!this.#trees.has(input)) this.#trees.set(input, decoded(input))
    return this.#trees.get(input)
  }

  async #try(input: Uint8Array, msMax: number): Promise<Verdict> {
    const startMs = performance.now()
    const result = await this.#read(input)
    if (performance.now() - startMs > msMax && (await this.#cpuMs(input)) > msMax)
      return { outcome: '', what: `parsing took more than ${msMax} ms` }
    for (const key in {}) return { outcome: '', what: `prototype pollution: every object now has the property ${key}` }
    return result
  }

  async #read(input: Uint8Array): Promise<Verdict> {
    let value: unknown
    try {
      value = await this.target.read(input)
    } catch (thrown) {
      if (!(thrown instanceof RoostError)) return { outcome: '', what: `the parser threw ${describe(thrown)}` }
      if (thrown.code === 'INTERNAL')
        return { outcome: '', what: `the parser reported an internal error: ${thrown.message}` }
      return { outcome: reasonOf(thrown, this.#fields) }
    }
    const outcome = formOf(value)
    const what = this.target.isMessage ? checkRoundTrip(this.target, value) : undefined
    return what === undefined ? { outcome, isAccepted: true } : { outcome, what }
  }

  /** Returns the thread CPU time needed to parse an input, as the better of two runs. */
  async #cpuMs(input: Uint8Array): Promise<number> {
    const measure = async (): Promise<number> => {
      const before = process.threadCpuUsage()
      await this.#read(input)
      const { user, system } = process.threadCpuUsage(before)
      return (user + system) / 1_000
    }
    return Math.min(await measure(), await measure())
  }

  #note(outcome: string, input: Uint8Array): void {
    const name = this.outcomes.has(outcome) || this.outcomes.size < REASONS_COUNT_MAX ? outcome : 'other'
    const known = this.outcomes.get(name)
    if (known !== undefined) {
      known.count++
      if (input.length < known.input.length) known.input = input
      return
    }
    this.outcomes.set(name, { count: 1, input })
    if (input.length > (this.target.isText ? POOL_TEXT_BYTES_MAX : POOL_INPUT_BYTES_MAX)) return
    if (this.#pool.length < POOL_COUNT_MAX) this.#pool.push(input)
    else this.#replace(input)
  }

  #replace(input: Uint8Array): void {
    const index = this.#rng.below(this.#pool.length)
    this.#trees.delete(this.#pool[index]!)
    this.#pool[index] = input
  }
}

/** Checks that an accepted message can be forwarded: it must survive encoding and parsing unchanged. */
function checkRoundTrip(target: Target, value: unknown): string | undefined {
  try {
    const bytes = encode(value as Plain)
    const again = encode(target.read(bytes) as Plain)
    return Buffer.compare(bytes, again) === 0 ? undefined : 'the accepted message changes when it is forwarded'
  } catch (thrown) {
    return `the accepted message cannot be forwarded: ${describe(thrown)}`
  }
}

function decoded(input: Uint8Array): { readonly tree: unknown } | undefined {
  try {
    return { tree: decode(input, { bytesMax: POOL_INPUT_BYTES_MAX }) }
  } catch {
    return undefined
  }
}

/** Collects the field names used in valid inputs. */
function fieldsOf(seeds: readonly Uint8Array[]): ReadonlySet<string> {
  const names = new Set<string>()
  const visit = (value: unknown): void => {
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return
    for (const [name, field] of Object.entries(value)) {
      if (!Array.isArray(value)) names.add(name)
      visit(field)
    }
  }
  for (const seed of seeds) visit(decoded(seed)?.tree)
  return names
}

function describe(thrown: unknown): string {
  return thrown instanceof Error ? `${thrown.name}: ${thrown.message.slice(0, 300)}` : String(thrown)
}
