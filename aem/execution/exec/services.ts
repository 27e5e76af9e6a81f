import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { NETWORK_ID_SCRIPT, type Exec, type TerminalSize } from '../../protocol/index.ts'
import { hasHostNetwork } from '../confinement.ts'
import { visibleFolderOf } from '../environment.ts'
import { CONTAINER_ROOT } from '../isolation/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { findProgram } from '../system/index.ts'
import { withTools } from '../tasks/index.ts'
import type { RunningUnit } from './command.ts'
import { consolePath, dataFrame, endFrame, sizeFrame } from './console.ts'
import { ExecSession } from './session.ts'

const FEED_CONSOLE = '[ -p "$0" ] && exec cat >"$0"; echo "the job has no console, or it is in use" >&2; exit 1'
const DEFAULT_SIZE: TerminalSize = { rows: 24, columns: 80 }

/** Starts the command or the built-in service that an owner's request names. */
export function startSession(unit: RunningUnit, { service, address = [], command, terminal }: Exec): ExecSession {
  const root = unit.confinement?.image ? CONTAINER_ROOT : ''
  if (service === undefined) return new ExecSession(unit, withTools(unit.directory, command), terminal)
  switch (service) {
    case 'console':
      return new ConsoleSession(unit, terminal ?? DEFAULT_SIZE)
    case 'network':
      return new ExecSession(beside(unit), ['/bin/sh', '-c', hasHostNetwork(unit.confinement) ? NETWORK_ID_SCRIPT : ''])
    case 'connect':
      return perlSession(unit, SCRIPTS['connect.pl'], address.length === 1 ? [`${root}${address[0]}`] : address)
    case 'sftp':
      return perlSession(unit, SCRIPTS['sftp-server.pl'], [
        root,
        join(visibleFolderOf(unit.order, unit.directory), unit.order.workdir ?? ''),
      ])
  }
}

/** Runs a script with the node's Perl, as the unit's user and in its namespaces. */
export function perlSession(unit: RunningUnit, script: string, args: readonly string[]): ExecSession {
  const perl = findProgram('perl')
  if (perl === undefined)
    throw new RoostError('UNIT_FAILED', 'this node cannot forward ports or serve SFTP: Perl is missing')
  const env = { ROOST_SANDBOX: unit.directory.work }
  return new ExecSession({ ...unit, env, usesHostPrograms: true }, [perl, '-e', script, '--', ...args])
}

/** Targets the unit's host, outside its isolation. Nothing that the job chose may reach such a command. */
function beside(unit: RunningUnit): RunningUnit {
  const { mounts: _mounts, ...order } = unit.order
  return { ...unit, order, env: {}, confinement: undefined }
}

/** A session whose input goes to the unit's own command. */
class ConsoleSession extends ExecSession {
  constructor(unit: RunningUnit, size: TerminalSize) {
    super(beside(unit), ['/bin/sh', '-c', FEED_CONSOLE, consolePath(unit.directory)])
    void this.resize(size)
  }

  override write(input: Uint8Array): Promise<void> {
    return super.write(dataFrame(input))
  }

  override endInput(): Promise<void> {
    return super.write(endFrame())
  }

  override resize(size: TerminalSize): Promise<void> {
    return super.write(sizeFrame(size))
  }
}
