import type { ChildProcess } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createRuntime, deriveKey, pemOf, rawPrivateKey } from '../../node/keys/index.ts'
import { createNetwork, type Network } from '../../node/net/index.ts'
import { admitKey, credentialsOf, trustingAdmission } from './insider.ts'
import { Machine, until } from './machine.ts'
import { findFreePort } from './ports.ts'

/** A grid member: a test machine and its daemon. */
export interface Member {
  readonly machine: Machine
  readonly id: string
  daemon: ChildProcess
}

type Settings = Readonly<Record<string, string>>

/** Returns the settings for a daemon that keeps its port when it restarts. */
export async function stablePort(): Promise<Settings> {
  return { ROOST_PORT: String(await findFreePort()) }
}

/**
 * Starts real daemons on loopback and waits until they know each other. Adds each to `machines`, for the caller to end.
 * `config` is the configuration file of the first machine, or of all of them.
 */
export async function gridOf(
  count: number,
  machines: Machine[],
  settings: Settings | (() => Promise<Settings>) = {},
  config:
    | string
    | {
        readonly all: string
        readonly hasSeveralCells?: boolean
        /** The `roost` script of another build. */
        readonly launcher?: string
      } = '',
): Promise<Member[]> {
  const members: Member[] = []
  for (let index = 0; index < count; index++) {
    const own = typeof settings === 'function' ? await settings() : settings
    const launcher = typeof config === 'string' ? undefined : config.launcher
    const machine = new Machine({ ROOST_NAME: `n${index + 1}`, ...own }, [], launcher)
    machines.push(machine)
    if (typeof config !== 'string') machine.configure(config.all)
    else if (index === 0 && config !== '') machine.configure(config)
    if (typeof config !== 'string' && config.hasSeveralCells) writeNodeKey(machine, index)
    const ticket = index === 0 ? undefined : (await members[0]!.machine.json('invite')).ticket
    const daemon = await machine.up(...(ticket === undefined ? [] : ['--join', ticket]))
    members.push({ machine, daemon, id: (await machine.ask('/status')).id })
  }
  if (typeof config !== 'string' && config.hasSeveralCells) return members
  for (const { machine } of members)
    await until('all daemons know each other', async () => (await machine.ask('/status')).nodes.alive === count)
  return members
}

/** Gives a machine the same id in every run. Ids decide the home cells, and random ones can leave a node alone in its own. */
function writeNodeKey({ dataDir }: Machine, index: number): void {
  mkdirSync(dataDir, { mode: 0o700 })
  writeFileSync(join(dataDir, 'node.key'), pemOf(deriveKey('node key', Uint8Array.of(index))), { mode: 0o600 })
}

/** Creates an in-process node that is in the grid and has the given daemon's addresses, to act as a rogue member. */
export async function networkIn(grid: Omit<Member, 'daemon'>): Promise<Network> {
  const { key, certificate } = await admitKey(grid.machine)
  const nothing = (): void => {}
  const { addresses, grid: vo } = await grid.machine.ask('/status')
  const network = await createNetwork(
    { privateKey: rawPrivateKey(key), listen: [] },
    {
      runtime: createRuntime(key),
      admission: trustingAdmission(credentialsOf(key, certificate)),
      vo: () => vo.fingerprint,
      log: { debug: nothing, info: nothing, warn: nothing, error: nothing },
    },
  )
  network.know(grid.id, addresses)
  return network
}
