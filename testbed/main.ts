import { parentPort, workerData } from 'node:worker_threads'
import * as codec from '../node/codec/index.ts'
import { asRoostError, type Rng } from '../overlay/index.ts'
import { rngFor } from '../sim/engine/index.ts'
import { play } from '../sim/play.ts'
import { directory } from '../sim/scenario/directory/directory.ts'
import { playDirectory } from '../sim/scenario/directory/run.ts'
import type { WorkerMessage, WorkerTask } from '../sim/scenario/directory/worker-thread.ts'
import type { Scenario } from '../sim/scenario/index.ts'
import { readSettings } from '../sim/settings.ts'
import { MemoryTestbed } from './testbed.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Plays the task that the parent thread has passed, and sends it the progress and the outcome. */
export async function playForParent(time: VirtualTime): Promise<void> {
  const { mode, ...task } = workerData as WorkerTask
  const send = (message: WorkerMessage): void => parentPort!.postMessage(message)
  seedGlobals(rngFor(task.seed, 'protocol'))
  // libp2p creates errors in its normal course, and capturing their stacks is slow.
  Error.stackTraceLimit = 0
  const { delegate: _, ...definition } = directory
  const scenario: Scenario = {
    ...definition,
    play: (context) => playDirectory(context, new MemoryTestbed(time, context.simulation)),
  }
  try {
    const read = readSettings(scenario, task.given, task)
    const report = await play(scenario, {
      ...task,
      // Otherwise a dead node would refuse discovery's calls at once.
      read: { ...read, network: { ...read.network, connections: 'tcp' } },
      codecMode: mode === 'codec' ? codec : mode,
      progress: (text) => send({ type: 'progress', text }),
    })
    send({ type: 'report', report: { ...report, events: report.events + time.firedCount } })
  } catch (thrown) {
    send({ type: 'error', error: asRoostError(thrown).toJSON() })
  }
}

/** Makes the random choices of libp2p follow from the seed. */
function seedGlobals(rng: Rng): void {
  Math.random = () => rng.real()
  crypto.getRandomValues = (array) => {
    const { buffer, byteOffset, byteLength } = array as Uint8Array
    const bytes = new Uint8Array(buffer, byteOffset, byteLength)
    for (let index = 0; index < byteLength; index++) bytes[index] = rng.below(256)
    return array
  }
}
