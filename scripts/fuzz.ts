// Fuzzes the parsers of peer messages, stored data and users' files, and the running protocols.
// Usage: node scripts/fuzz.ts --inputs 1000000 --seed 7 [--wire ID]
import { parseArgs } from 'node:util'
import { asRoostError, type Plain, type RoostError } from '../overlay/index.ts'
import { encode } from '../node/codec/index.ts'
import { growCorpus, readCorpus } from '../test/fuzz/corpus.ts'
import { Fuzzer, type Fault } from '../test/fuzz/fuzzer.ts'
import { MANY_CELLS, ProtocolFuzzer } from '../test/fuzz/protocol-fuzzer.ts'
import { JOB_FILES } from '../test/fuzz/job-files.ts'
import { STORED_DATA } from '../test/fuzz/stored-data.ts'
import { TARGETS, type Target } from '../test/fuzz/targets.ts'
import { USER_FILES } from '../test/fuzz/user-files.ts'

const PROTOCOLS = 'siege'
/** Targets that are fuzzed only on request, singly or by the name of their group. */
const GROUPS = new Map([
  ['job-files', JOB_FILES],
  ['user-files', USER_FILES],
  ['stored-data', STORED_DATA],
])
const USAGE = `node scripts/fuzz.ts [--inputs N] [--seed S] [--wire ID]... [--hex INPUT] [--no-keep] [--json]
  --inputs  total number of inputs; 10% go to running protocols and the rest to parsers
  --wire    fuzz only this target, which is one of:
            a protocol id, such as /roost/sampling/1
            ${PROTOCOLS} (running protocols on a simulated grid)
            a parser: ${TARGETS.map(({ name }) => name).join(', ')}
            a group that is not fuzzed by default, or one of its parsers:
${[...GROUPS].map(([group, targets]) => `              ${group}: ${targets.map(({ name }) => name).join(', ')}`).join('\n')}
  --hex     replay one input, as printed by a failed run
  --no-keep do not update test/fuzz/corpus`
/** Fraction of all inputs that is sent to running protocols. */
const FORGERIES_SHARE = 0.1
const FORGERIES_PER_GRID = 2_500
/** Every nth grid is large enough to have many cells, which makes it ten times as expensive. */
const MANY_CELLS_EVERY = 8
/** Number of inputs for one target before switching to the next. */
const TURN_COUNT = 500
const PROGRESS_MS = 5_000
/** Memory limit for the process. It covers the retained inputs and the parsing of one input. */
const RSS_BYTES_MAX = 2 ** 30

interface Failure {
  readonly what: string
  readonly replay: string
}

// Most inputs are rejected with an error, and their stack traces are never used.
Error.stackTraceLimit = 0
const options = readOptions()
const fuzzers = options.targets.map(
  (target, index) => new Fuzzer(target, { seed: options.seed + index, corpus: readCorpus(target.name) }),
)
const protocolRuns = { inputs: 0, grids: 0, amplification: 0, refusedBy: new Map<string, number>() }
const startMs = performance.now()
let reportedMs = startMs

if (options.hex !== undefined)
  finish(failureOf(await fuzzers[0]!.take(new Uint8Array(Buffer.from(options.hex, 'hex')))))
console.error(`node scripts/fuzz.ts --inputs ${options.inputs} --seed ${options.seed}`)
const forgeriesShare = !options.fuzzesProtocols ? 0 : fuzzers.length === 0 ? 1 : FORGERIES_SHARE
const forgeriesCount = Math.floor(options.inputs * forgeriesShare)
finish((await feedReal()) ?? (await feed(options.inputs - forgeriesCount)) ?? (await forge(forgeriesCount)))

/** Seeds the fuzzers with real messages of every type, captured from a simulated grid with many cells. */
async function feedReal(): Promise<Failure | undefined> {
  if (fuzzers.every(({ target }) => target.channel === undefined)) return undefined
  const grid = new ProtocolFuzzer({ ...MANY_CELLS, seed: options.seed })
  await grid.settle()
  for (const fuzzer of fuzzers)
    for (const message of grid.templates.of(fuzzer.target.channel ?? '')) {
      const fault = await fuzzer.take(encode(message as Plain))
      if (fault !== undefined) return failureOf(fault)
    }
  return undefined
}

async function feed(inputsCount: number): Promise<Failure | undefined> {
  for (let inputs = 0; inputs < inputsCount;) {
    for (const fuzzer of fuzzers) {
      for (let turn = Math.min(TURN_COUNT, inputsCount - inputs); turn > 0; turn--, inputs++) {
        const fault = await fuzzer.step()
        if (fault !== undefined) return failureOf(fault)
      }
      const tooMuch = checkMemory(`--wire ${fuzzer.target.name}`)
      if (tooMuch !== undefined) return tooMuch
    }
    reportProgress(inputs)
  }
  return undefined
}

async function forge(count: number): Promise<Failure | undefined> {
  while (protocolRuns.inputs < count) {
    const seed = options.seed + protocolRuns.grids++
    const batchCount = Math.min(FORGERIES_PER_GRID, count - protocolRuns.inputs)
    const replay = `node scripts/fuzz.ts --wire ${PROTOCOLS} --inputs ${batchCount} --seed ${seed}`
    const grid = new ProtocolFuzzer({ seed, ...(seed % MANY_CELLS_EVERY === 0 && MANY_CELLS) })
    try {
      await grid.settle()
      await grid.forge(batchCount)
      await grid.heal()
    } catch (thrown) {
      return { what: reasonsOf(asRoostError(thrown)), replay }
    }
    protocolRuns.inputs += batchCount
    protocolRuns.amplification = Math.max(protocolRuns.amplification, grid.amplification)
    for (const [reason, times] of grid.refusedBy)
      protocolRuns.refusedBy.set(reason, (protocolRuns.refusedBy.get(reason) ?? 0) + times)
    const tooMuch = checkMemory(`--wire ${PROTOCOLS}`)
    if (tooMuch !== undefined) return tooMuch
    reportProgress(options.inputs - count + protocolRuns.inputs)
  }
  return undefined
}

function reportProgress(inputs: number): void {
  if (performance.now() - reportedMs < PROGRESS_MS) return
  reportedMs = performance.now()
  console.error(`${inputs} inputs, ${Math.round((inputs * 1_000) / (reportedMs - startMs))} per second`)
}

function checkMemory(where: string): Failure | undefined {
  const rssBytes = process.memoryUsage.rss()
  if (rssBytes <= RSS_BYTES_MAX) return undefined
  const replay = `node scripts/fuzz.ts ${where} --inputs ${options.inputs} --seed ${options.seed}`
  return { what: `memory limit exceeded: ${rssBytes} bytes resident`, replay }
}

function failureOf(fault: Fault | undefined): Failure | undefined {
  if (fault === undefined) return undefined
  const hex = Buffer.from(fault.input).toString('hex')
  return { what: `${fault.target}: ${fault.what}`, replay: `node scripts/fuzz.ts --wire ${fault.target} --hex ${hex}` }
}

/** Formats an error with its chain of causes. */
function reasonsOf(error: RoostError): string {
  const reasons: string[] = []
  for (let cause: unknown = error; cause instanceof Error; cause = cause.cause) reasons.push(cause.message)
  return reasons.join(': ')
}

/** Prints the report and exits. */
function finish(failure: Failure | undefined): never {
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage()
  const inputs = fuzzers.reduce((sum, { inputsCount }) => sum + inputsCount, protocolRuns.inputs)
  const { refusedBy, amplification, ...protocolCounts } = protocolRuns
  // In the JSON report, `siege` covers the running protocols, `echoesPerLie` is their highest amplification, and
  // `fates` is the number of distinct outcomes.
  const report = {
    seed: options.seed,
    inputs,
    accepted: fuzzers.reduce((sum, { acceptedCount }) => sum + acceptedCount, 0),
    inputsPerSecond: Math.round((inputs * 1_000) / (performance.now() - startMs)),
    inputsPerCpuSecond: Math.round(inputs / ((userCPUTime + systemCPUTime) / 1e6)),
    peakRssMiB: Math.round(maxRSS / 1_024),
    refusedBy: countsByCode(),
    siege: { ...protocolCounts, echoesPerLie: amplification, refusedBy: Object.fromEntries(refusedBy) },
    targets: fuzzers.map(({ target, inputsCount, acceptedCount, outcomes }) => ({
      target: target.name,
      inputs: inputsCount,
      accepted: acceptedCount,
      fates: outcomes.size,
      newInCorpus: options.keeps && !target.isText ? growCorpus(target.name, outcomes) : 0,
    })),
  }
  if (options.json) console.log(JSON.stringify(report, undefined, 2))
  else {
    const { targets, refusedBy: byCode, siege: protocols, ...sums } = report
    for (const table of [targets, byCode, protocols.refusedBy, sums])
      if (Object.keys(table).length > 0) console.table(table)
  }
  if (failure === undefined) process.exit(0)
  console.error(`fault: ${failure.what}\nreplay: ${failure.replay}`)
  process.exit(1)
}

function countsByCode(): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const { outcomes } of fuzzers)
    for (const [outcome, { count }] of outcomes) {
      const code = outcome.split(' ')[0]!
      if (code !== 'accepted') counts[code] = (counts[code] ?? 0) + count
    }
  return counts
}

interface Options {
  readonly inputs: number
  readonly seed: number
  readonly targets: readonly Target[]
  readonly fuzzesProtocols: boolean
  readonly hex: string | undefined
  readonly keeps: boolean
  readonly json: boolean
}

function readOptions(): Options {
  try {
    const { values } = parseArgs({
      options: {
        inputs: { type: 'string', default: '100000' },
        seed: { type: 'string', default: String(Date.now() % 1_000_000) },
        wire: { type: 'string', multiple: true },
        hex: { type: 'string' },
        keep: { type: 'boolean', default: true },
        json: { type: 'boolean', default: false },
      },
      allowNegative: true,
    })
    const [inputs, seed] = [Number(values.inputs), Number(values.seed)]
    if (!Number.isSafeInteger(inputs) || inputs < 1) throw new Error('--inputs must be a positive integer')
    if (!Number.isSafeInteger(seed) || seed < 0) throw new Error('--seed must be a non-negative integer')
    const { wire, hex, keep, json } = values
    const targets = wire === undefined ? TARGETS : wire.flatMap(targetsOf)
    if (hex !== undefined && targets.length !== 1)
      throw new Error('--hex requires a --wire that selects exactly one target')
    return { inputs, seed, targets, fuzzesProtocols: wire?.includes(PROTOCOLS) ?? true, hex, keeps: keep, json }
  } catch (thrown) {
    console.error(`${(thrown as Error).message}\n${USAGE}`)
    process.exit(2)
  }
}

function targetsOf(wire: string): readonly Target[] {
  if (wire === PROTOCOLS) return []
  const group = GROUPS.get(wire)
  if (group) return group
  const short = wire.startsWith('/') ? wire.split('/').slice(-2).join('-') : wire
  const found = [TARGETS, ...GROUPS.values()]
    .flat()
    .filter(({ name }) => name === short || name === `${short}-request` || name === `${short}-reply`)
  if (found.length === 0) throw new Error(`unknown target: ${wire}`)
  return found
}
