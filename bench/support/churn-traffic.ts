/** Runs the churn scenario of the source tree at ROOT, and prints its traffic after growth. Usage: ROOT NODES SEED */
import type { Counts } from '../../sim/engine/kernel.ts'
import { plainBytes, plainOf } from '../../sim/engine/size.ts'
import type { Scenario } from '../../sim/scenario/index.ts'

const [root, nodes, seed] = process.argv.slice(2)
const { play } = (await import(`${root}/sim/play.ts`)) as typeof import('../../sim/play.ts')
const { SCENARIOS } = (await import(`${root}/sim/scenario/index.ts`)) as typeof import('../../sim/scenario/index.ts')
const { Meter } = (await import(`${root}/sim/engine/traffic.ts`)) as typeof import('../../sim/engine/traffic.ts')
const churn = SCENARIOS.get('churn')!

// In a long run the release measures one message in 4,096, which is too coarse. Sample both versions alike.
const SAMPLE_EVERY = 13
let messageCount = 0
Meter.prototype.sample = function (message): void {
  this.count(++messageCount % SAMPLE_EVERY === 0 ? SAMPLE_EVERY * plainBytes(plainOf(message)) : 0)
}

const measured: Scenario = {
  ...churn,
  async play(context) {
    const { simulation, nodesCount } = context
    let grown: (Counts & { readonly nowMs: number }) | undefined
    const progress = (text: string): void => {
      if (text.includes('have settled')) grown = { ...simulation.counts, nowMs: simulation.nowMs }
    }
    const sections = await churn.play({ ...context, progress })
    if (grown === undefined) throw new Error('the scenario did not report the end of growth')
    const nodeSeconds = (nodesCount * (simulation.nowMs - grown.nowMs)) / 1_000
    const { bytesSent, sent, events } = simulation.counts
    const figures = {
      'bytes per node per second': (bytesSent - grown.bytesSent) / nodeSeconds,
      'messages per node per second': (sent - grown.sent) / nodeSeconds,
      'events per node per second': (events - grown.events) / nodeSeconds,
    }
    console.log(JSON.stringify(figures))
    return sections
  },
}

// The release calls the codec mode `passage`.
const mode = { codecMode: 'plain', passage: 'plain' } as const
await play(measured, { ...mode, nodesCount: Number(nodes), seed: Number(seed), given: {}, progress: () => {} })
