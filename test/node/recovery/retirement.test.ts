import { expect, test } from 'vitest'
import { DaemonRecovery } from '../../../node/recovery/index.ts'
import { Retirement } from '../../../node/recovery/retirement.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { peerIds } from '../../overlay/descriptor/manual-env.ts'

const [self, id] = peerIds(2) as [PeerId, PeerId]

/** An admin's daemon, and a scripted machine whose retirement has begun. */
function retiring() {
  const machine = {
    isUp: true,
    runningCount: 0 as number | undefined,
    unreplicated: [] as string[],
    groups: [] as string[],
  }
  const view = {
    nodes: new Map([[id, { id, name: 'lab-2' }]]),
    retiring: new Set([id]),
    rebuilds: [],
    ownerRebuilds: [],
    standingOf: () => 'active',
    isRetired: () => false,
  }
  const fetch = async (): Promise<Response> => {
    if (!machine.isUp) throw new RoostError('PEER_UNREACHABLE', 'it is down')
    const { unreplicated, runningCount } = machine
    return Response.json({
      replicas: [],
      contents: [],
      obeyed: [],
      dormantKinds: [],
      unreplicated,
      runningCount,
      isRetiring: true,
      hasSetAside: false,
    })
  }
  const recovery = new DaemonRecovery({
    vo: { roster: { view }, admin: { previewRevocation: () => {} } },
    network: { self, peerFetch: () => fetch },
    nodes: {
      list: () => [],
      get: () => undefined,
    },
    groups: {
      published: async () => machine.groups.map((group) => ({ group, members: [id] })),
      recovery: { hooksOf: () => undefined },
    },
    membership: { revoke: async () => ({}) },
  } as never)
  const advance = async (force = false): Promise<string> =>
    (await recovery.retirementOf('lab-2').advance({ force })).state
  return { machine, advance }
}

test('waits for a machine that reboots before it has handed over its jobs', async () => {
  const { machine, advance } = retiring()
  machine.unreplicated = ['jobs']
  expect(await advance()).toBe('retiring')
  machine.isUp = false
  expect(await advance()).toBe('retiring')
  Object.assign(machine, { isUp: true, unreplicated: [] })
  expect(await advance()).toBe('removed')
})

test('does not wait for a machine that was down from the start', async () => {
  const { machine, advance } = retiring()
  machine.isUp = false
  expect(await advance()).toBe('removed')
})

test("removes a machine that went down with a volume's only replica only by force", async () => {
  const { machine, advance } = retiring()
  Object.assign(machine, { isUp: false, groups: ['volume.home'] })
  await expect(advance()).rejects.toThrow('no other reachable machine has a replica')
  expect(await advance(true)).toBe('removed')
})

test.each([2, undefined])('waits for a machine in another cell whose number of running units is %s', async (count) => {
  const { machine, advance } = retiring()
  machine.runningCount = count
  expect(await advance()).toBe('retiring')
})

test("a dry run reports the last admin's only machine: as an obstacle to `node rm`, and as a warning for `leave`", async () => {
  const view = {
    nodes: new Map([[self, { id: self, name: 'n1' }]]),
    ...{ retiring: new Set(), rebuilds: [], ownerRebuilds: [], standingOf: () => 'active', isRetired: () => false },
  }
  const parts = {
    vo: { roster: { view }, admin: { keepsAdminMachine: (targets: PeerId[]) => !targets.includes(self) } },
    network: { self },
    nodes: { list: () => [], get: () => undefined },
    groups: {
      recovery: {
        retiring: new Set(),
        obeyedOwnerOrders: [],
        reports: async () => [],
        unreplicated: () => [],
        dormantKinds: () => [],
      },
    },
    workload: () => undefined,
  } as never
  const named = [expect.stringContaining("is the last admin's only machine")]
  expect(await new Retirement(parts, 'n1', new Set()).status()).toMatchObject({ obstacles: named })
  const own = new Retirement(parts, self, new Set(), { isOwn: true })
  expect(await own.status()).toMatchObject({ obstacles: [], warnings: named })
})
