import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { isMemoryShort, StarvationMeter } from '../../../aem/execution/index.ts'
import { blameSuspend, readSleptS } from '../../../aem/execution/machine-sleep.ts'
import { readProcesses } from '../../../aem/execution/metering/index.ts'
import { UnitDirectory } from '../../../aem/execution/unit-directory.ts'
import { findInterruption, starvationAttributes, type UnitExit } from '../../../aem/protocol/index.ts'
import { GuestWatch, type Guest } from '../../../aem/service/lending/guest-watch.ts'
import { orderFor, temporaryDirectory } from '../execution/fixture.ts'

const MIB = 1024 ** 2

test.each([
  [5, 30, true],
  [5, 1, false],
  [60, 90, false],
  [1, undefined, true],
  [5, undefined, false],
])('with %i%% of the memory available and stalls of %s%%, memory is short: %s', (available, stalled, isShort) => {
  const files: Record<string, string> = {
    '/proc/meminfo': `MemTotal:  100 kB\nMemFree:  0 kB\nMemAvailable:  ${available} kB\n`,
    '/proc/pressure/memory': stalled === undefined ? '' : `some avg10=${stalled}.00 avg60=0.00\nfull avg10=0.00\n`,
  }
  expect(isMemoryShort((path) => files[path]!)).toBe(isShort)
})

/** Starts a shell, which stands for the shim, with a child that runs Perl code. */
async function startGuest(name: string, code: string): Promise<Guest> {
  const shim = spawn('sh', ['-c', 'perl -e "$0"; :', `$| = 1; ${code}`], { detached: true })
  onTestFinished(() => void process.kill(-shim.pid!, 'SIGKILL'))
  await once(shim.stdout, 'data')
  const directory = { shim: readProcesses().find(({ pid }) => pid === shim.pid) } as unknown as UnitDirectory
  return { order: orderFor('true', { name, jobId: name }), directory }
}

test('the largest guest leaves first, stays away, and is killed if it fills the machine again', async () => {
  const holding = (bytes: number): string => `$_ = "x"; $_ x= ${bytes}; print 1; sleep 600`
  const all = [await startGuest('small', holding(8 * MIB)), await startGuest('large', holding(40 * MIB))]
  const state = { nowMs: 0, isShort: false, guests: all }
  const actions: string[] = []
  const send = (action: string) => async (guest: Guest) => {
    actions.push(`${action} ${guest.order.name}`)
    state.guests = state.guests.filter((one) => one !== guest)
  }
  const watch = new GuestWatch({
    ...{ guests: () => state.guests, totalBytes: 64 * MIB, isMemoryShort: () => state.isShort },
    ...{ nowMs: () => state.nowMs, move: send('move'), kill: send('kill') },
  })
  const checkAt = async (nowMs: number, isShort: boolean): Promise<string[]> => {
    Object.assign(state, { nowMs, isShort })
    await watch.check()
    return actions.splice(0)
  }
  expect(await checkAt(0, false)).toEqual([])
  expect(await checkAt(3_000, true)).toEqual(['move large'])
  expect(await checkAt(6_000, true)).toEqual([])
  expect(await checkAt(12_000, true)).toEqual(['move small'])
  expect(watch.keepsAway('other')).toBe(true)
  await checkAt(100_000, false)
  expect(['large', 'other'].map((job) => watch.keepsAway(job))).toEqual([true, false])
  state.guests = all
  expect([await checkAt(700_000, true), await checkAt(710_000, true)]).toEqual([['kill large'], ['move small']])
})

test('a guest that wants the CPU and gets little is starved, but not one that sleeps', async () => {
  const guests = [await startGuest('busy', 'print 1; 1 while 1'), await startGuest('idle', 'print 1; sleep 600')]
  let nowMs = 0
  const ports = { totalBytes: 1, isMemoryShort: () => false, move() {}, async kill() {} }
  const watch = new GuestWatch({ ...ports, guests: () => guests, nowMs: () => nowMs })
  while (readProcesses().some(({ parentId, state }) => parentId === guests[1]!.directory.shim!.pid && state === 'R'));
  for (; nowMs <= 600_000; nowMs += 600_000) await watch.check()
  expect(watch.starved).toEqual([guests[0]!.order.unitId])

  const node = { name: 'lab-2', state: 'alive', attributes: starvationAttributes(watch.starved) } as const
  const shown = guests.map(({ order: { unitId } }) =>
    findInterruption(
      { owner: 'ana', reason: '', units: [{ index: 0, state: 'running', node: 'id', unitId }] },
      { wallMs: 0, nodeOf: () => node, isFrozen: () => false },
    ),
  )
  expect(shown).toEqual([{ interruption: 'starved', reason: expect.stringContaining('lab-2') }, undefined])
})

test('starvation must last a minute, and ends as soon as the unit gets the CPU', () => {
  const meter = new StarvationMeter()
  const starvedMs = [0, 100, 200, 300, 20_000].map((cpuMs, at) => {
    meter.note({ atMs: 30_000 * at, cpuMs, isRunnable: () => true })
    return meter.starvedMs
  })
  expect(starvedMs).toEqual([undefined, undefined, 60_000, 90_000, undefined])
})

test.each<[UnitExit, number | undefined, string]>([
  [{ kind: 'exited', code: 1 }, 600, 'vanished'],
  [{ kind: 'signalled', signal: 'SEGV' }, 600, 'vanished'],
  [{ kind: 'exited', code: 1 }, 0, 'exited'],
  [{ kind: 'exited', code: 1 }, undefined, 'exited'],
  [{ kind: 'exited', code: 0 }, 600, 'exited'],
  [{ kind: 'exited', code: 85 }, 600, 'exited'],
  [{ kind: 'signalled', signal: 'TERM' }, 600, 'signalled'],
])('%j of a GPU unit that has slept for %s s counts as %s', async (exit, sleptS, kind) => {
  const directory = UnitDirectory.create(temporaryDirectory(), orderFor('true'))
  if (sleptS !== undefined) await directory.markSlept(readSleptS() - sleptS)
  expect(blameSuspend(exit, { directory }).kind).toBe(kind)
})
