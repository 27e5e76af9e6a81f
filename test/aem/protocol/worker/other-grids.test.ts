import { expect, test } from 'vitest'
import type { GridClaims, MachineLedger } from '../../../../aem/protocol/index.ts'
import type { Process } from '../../../../sim/jobs/machine.ts'
import { gpu } from '../../../support/gpus.ts'
import { SLOW } from '../../../support/long-test.ts'
import { UpdateGrid } from '../actions/update-grid.ts'

interface Options {
  readonly cores?: number
  readonly hardwareCores?: number
  /** A planted bug: what a daemon leaves out of its entry. */
  readonly omits?: Partial<GridClaims>
}

/** Two simulated grids of one node each, which share a machine with two GPUs and advance in step. */
async function sharedMachine({ cores = 2, hardwareCores = cores, omits }: Options = {}) {
  const entries = new Map<number, GridClaims>()
  const listeners = new Map<number, (hasChanged: boolean) => void>()
  const grids: UpdateGrid[] = []
  for (const index of [0, 1]) {
    const ledger: MachineLedger = {
      hardware: { cores: hardwareCores, memoryBytes: 0 },
      get others() {
        return [...entries].flatMap(([other, claims]) => (other === index ? [] : claims))
      },
      exclusively: (decide) => decide(),
      publish: (own) => void entries.set(index, { ...own, ...omits }),
      watch: (listener) => void listeners.set(index, listener),
    }
    const gpus = [gpu(0), gpu(1)]
    grids.push(await UpdateGrid.start({ cores, gpus, wrapPorts: () => ({ whenShared: (share) => share(ledger) }) }))
  }
  const wait = async (seconds: number): Promise<void> => {
    for (let step = 0; step < 2 * seconds; step++)
      for (const [index, grid] of grids.entries()) {
        listeners.get(index)!(true)
        await grid.wait(0.5)
      }
  }
  const started = (index: number): Process[] => [...grids[index]!.machines.values()][0]!.started
  return {
    wait,
    started,
    async add(index: number, seconds: number, fields = {}): Promise<void> {
      grids[index]!.submit(grids[index]!.ids[0]!, { run: `exit 0 in ${seconds * 1_000}`, ...fields })
      await wait(1)
    },
    /** Returns the most cores in use at once. One grid's clock is up to a step ahead of the other's. */
    peakCores(): number {
      const all = [...started(0), ...started(1)]
      const runningAt = (atMs: number): Process[] =>
        all.filter(({ beganMs, endedMs }) => beganMs <= atMs && atMs < endedMs - 500)
      return Math.max(...all.map(({ beganMs }) => runningAt(beganMs).reduce((sum, { order }) => sum + order.cores, 0)))
    },
  }
}

/** Fills the first grid's queue with staggered small jobs, and then submits one for the whole machine to the second. */
async function contend(options?: Options) {
  const machine = await sharedMachine(options)
  for (let count = 0; count < 10; count++) await machine.add(0, count === 0 ? 12 : 16)
  await machine.add(1, 5, { cores: 2 })
  await machine.wait(130)
  const passedCount = machine.started(0).filter(({ beganMs }) => beganMs < machine.started(1)[0]!.beganMs).length
  return { peakCores: machine.peakCores(), passedCount, startedCount: machine.started(0).length }
}

test('two grids share no core, and a large job waits for only one turn of the other grid', async () => {
  expect(await contend()).toEqual({ peakCores: 2, passedCount: 3, startedCount: 10 })
})

test('catches daemons that hide their units or their queues', SLOW, async () => {
  expect((await contend({ omits: { units: [] } })).peakCores).toBeGreaterThan(2)
  expect((await contend({ omits: { waiting: undefined } })).passedCount).toBe(10)
})

test('grids that each get half of the machine do not wait for each other', async () => {
  const machine = await sharedMachine({ hardwareCores: 4 })
  for (const index of [0, 0, 1]) await machine.add(index, 100, { cores: 2 })
  expect(machine.peakCores()).toBe(4)
})

test('each GPU goes to one grid at a time', async () => {
  const machine = await sharedMachine({ cores: 4 })
  await machine.add(0, 10, { gpus: 1 })
  for (const index of [1, 1]) await machine.add(index, 100, { gpus: 1 })
  const devices = () => [0, 1].map((index) => machine.started(index).map(({ order }) => order.devices![0]!.id))
  expect(devices()).toEqual([['0'], ['1']])
  await machine.wait(12)
  expect(devices()).toEqual([['0'], ['1', '0']])
})
