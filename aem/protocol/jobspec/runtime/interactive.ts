import { malformedJob, type FieldReader } from '../fields/index.ts'

/** How the submitting client is connected to the job's first unit. */
export interface Interactive {
  readonly input: boolean
  readonly terminal: boolean
  readonly ports: readonly PortMapping[]
}

/** A port on the client's loopback interface, or 0 for any, and the unit's port that it leads to. */
export interface PortMapping {
  readonly local: number
  readonly remote: number
}

const PORT_MAX = 65_535
const PORTS_COUNT_MAX = 16

/** Parses `interactive`, which `roost run` sets for `-i`, `-t` and `--port`. */
export function readInteractive(job: FieldReader): { readonly interactive?: Interactive } {
  const table = job.table('interactive')
  if (!table) return {}
  const flag = (name: string): boolean => {
    const value = table.take(name) ?? false
    if (typeof value !== 'boolean') throw table.fault([name], 'expected true or false')
    return value
  }
  const ports = table.texts('ports', { countMax: PORTS_COUNT_MAX, charsMax: 100 }).map(readPort)
  const interactive = { input: flag('input'), terminal: flag('terminal'), ports }
  table.refuseOthers({})
  if (job.take('array') !== undefined || job.take('each') !== undefined)
    throw malformedJob([], '-i, -t and --port connect to one command, so they cannot be used with an array')
  if (consoleOf(interactive) && job.take('checkpoint'))
    throw malformedJob([], '-i and -t cannot be used with checkpoints, because input cannot be replayed')
  return { interactive }
}

/** Returns what the first unit's standard input is connected to, if anything. */
export function consoleOf(interactive: Interactive | undefined): 'pipe' | 'terminal' | undefined {
  if (interactive?.terminal) return 'terminal'
  return interactive?.input ? 'pipe' : undefined
}

function readPort(text: string): PortMapping {
  const [, first, last] = /^(?:(\d+):)?(\d+)$/.exec(text) ?? []
  const [local, remote] = [Number(first ?? last), Number(last)]
  if (local <= PORT_MAX && remote >= 1 && remote <= PORT_MAX) return { local, remote }
  throw malformedJob([], `--port ${text}: expected PORT or LOCAL:REMOTE, with numbers from 1 to ${PORT_MAX}`)
}
