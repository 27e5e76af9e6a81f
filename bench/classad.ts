// Measures the time to evaluate a typical `where` expression against the attributes of many different nodes.
//
// Baseline: the same predicate in plain JavaScript, which is a lower bound for any expression language.

import { evaluate, isTrue, parseExpression, seededRng, type Scope, type Value } from '../overlay/index.ts'
import { header, quick, row, summary } from './support/report.ts'

const WHERE = 'Cores >= 8 && Memory >= 16GiB && Os == "linux" && member("python", Software) && (Gpus ?: 0) == 0'
const NODE_COUNT = 1_000
const SEED = 1
const ROUND_COUNT = quick ? 20 : 400

interface Machine {
  readonly cores: bigint
  readonly memory: bigint
  readonly os: string
  readonly software: readonly string[]
  readonly gpus: bigint | undefined
}

const rng = seededRng(SEED)
const machines = Array.from({ length: NODE_COUNT }, (): Machine => ({
  cores: BigInt(2 << rng.below(7)),
  memory: BigInt(4 << rng.below(6)) << 30n,
  os: rng.below(10) === 0 ? 'MACOS' : 'LINUX',
  software: ['gcc/12', 'python', 'blender', 'R'].slice(rng.below(4)),
  gpus: rng.below(4) === 0 ? BigInt(rng.below(3)) : undefined,
}))

const scopes = machines.map((machine): Scope => {
  const attributes = new Map<string, Value>(Object.entries(machine))
  return { lookup: (name) => attributes.get(name) }
})

const where = parseExpression(WHERE)

function countEvaluated(): number {
  let count = 0
  for (const scope of scopes) if (isTrue(evaluate(where, { my: scope, target: scope }))) count++
  return count
}

function countByHand(): number {
  let count = 0
  for (const { cores, memory, os, software, gpus } of machines) {
    const fits = cores >= 8n && memory >= 17_179_869_184n && os.toLowerCase() === 'linux'
    if (fits && software.some((name) => name.toLowerCase() === 'python') && (gpus ?? 0n) === 0n) count++
  }
  return count
}

/** Returns microseconds per node, with one sample for each pass over all nodes. */
function measure(count: () => number): number[] {
  return Array.from({ length: ROUND_COUNT }, () => {
    const startMs = performance.now()
    count()
    return ((performance.now() - startMs) * 1_000) / NODE_COUNT
  })
}

header('Time to evaluate a typical `where` expression', { nodes: NODE_COUNT, rounds: ROUND_COUNT, seed: SEED })
console.log(`  where=${WHERE}`)
if (countEvaluated() !== countByHand()) throw new Error('the expression and the JavaScript predicate disagree')
console.log(`  matching=${countByHand()}`)
measure(countByHand)
const byHand = measure(countByHand)
row('plain JavaScript (baseline)', byHand, 'us')
measure(countEvaluated)
const evaluated = measure(countEvaluated)
row('evaluate', evaluated, 'us', summary(byHand).median)
console.log(`  median evaluations per second: ${Math.round(1e6 / summary(evaluated).median)}`)
