import { refuseUnknown } from './modules.ts'
import { polyfillForDiscovery, requireNode } from './old-node.ts'
import { play, type Report } from './play.ts'
import { defineProtocol, type DiscoveryProtocol } from './protocols/index.ts'
import { type Scenario, SCENARIOS, type SettingName } from './scenario/index.ts'
import { defineScenario, findScenario, readCount, readNodes, SETTING_NAMES } from './settings.ts'

/** The flags of `roost sim run`, without their dashes. */
export interface SimulateOptions extends Readonly<Partial<Record<Exclude<SettingName, 'protocol'>, string | number>>> {
  readonly nodes?: number
  /** Default: 1. */
  readonly seed?: number
  /** A protocol, or its name or module as for `--protocol`. */
  readonly protocol?: string | DiscoveryProtocol
  /** Values for the protocol's parameters. */
  readonly parameters?: Readonly<Record<string, number>>
  readonly strict?: boolean
  /** Receives progress lines. By default they are dropped. */
  readonly progress?: (line: string) => void
}

/**
 * Runs a scenario, given as an object, a name or the path of a module. Rejects with `USAGE` for invalid options, and with
 * `SIMULATION_VIOLATION` if an invariant fails.
 */
export async function simulate(which: string | Scenario, options: SimulateOptions = {}): Promise<Report> {
  requireNode(20, 'the simulator')
  polyfillForDiscovery()
  refuseUnknown('options', options, ['nodes', 'seed', 'parameters', 'strict', 'progress', ...SETTING_NAMES])
  const scenario = typeof which === 'string' ? findScenario(SCENARIOS, which) : defineScenario(which)
  if (typeof which === 'string' && (scenario.settings.protocol === undefined || scenario.roostParameters))
    requireNode(24, `the scenario ${which}`)
  const { nodes, seed = 1, protocol, parameters, strict, progress = () => {} } = options
  const supplied = protocol === undefined || typeof protocol === 'string' ? undefined : defineProtocol(protocol)
  const given: Partial<Record<SettingName, string>> = {}
  for (const name of SETTING_NAMES) if (options[name] !== undefined) given[name] = String(options[name])
  if (supplied !== undefined) given.protocol = supplied.name
  for (const [name, value] of Object.entries(parameters ?? {}))
    given.protocol = `${given.protocol ?? 'roost'}:${name}=${value}`
  return await play(scenario, {
    nodesCount: readCount('nodes', String(nodes ?? readNodes(scenario, undefined, given)), scenario.nodes),
    seed: readCount('seed', String(seed), { min: 0, max: Number.MAX_SAFE_INTEGER }),
    codecMode: strict ? 'strict' : 'plain',
    given,
    protocol: supplied,
    progress,
  })
}
