/** The help that simulated grids get and real ones do not. Every report lists what applies to its run. */
import { moduleFileOf } from '../modules.ts'
import type { GivenSettings } from '../settings.ts'
import type { Scenario } from './scenario.ts'

export const SHARED_DIRECTORY =
  'Replica groups are found in a table that is always complete and current, instead of the DHT; the scenario directory measures that.'
const SMALL_DATA = 'Files are small, so copying them takes almost no time.'

export const JOB_ASSUMPTIONS = [SHARED_DIRECTORY, 'Jobs have no input or result files to copy.']
export const FILE_ASSUMPTIONS = [SHARED_DIRECTORY, SMALL_DATA, 'Heartbeats between all machines replace discovery.']
export const LAB_ASSUMPTIONS = [
  SHARED_DIRECTORY,
  SMALL_DATA,
  'An oracle replaces discovery. It notices every failure after 7 s, and suspects no live node.',
  'Every machine comes back with its disk.',
]
export const SEEDS_ASSUMPTION =
  'A node joins through three random nodes that are up, so its contacts are never out of date.'

/** Lists the help that a run gets, from its scenario and from its settings in force. */
export function assumptionsOf(scenario: Scenario, settings: GivenSettings): string[] {
  const { discovery, start, connections, queries, lookups, changes, uplink = 'unlimited', protocol = '' } = settings
  const all = [
    ...(scenario.assumptions ?? []),
    discovery === 'oracle' &&
      'An oracle replaces discovery. It notices every failure after 7 s, and suspects no live node.',
    (discovery === 'gossip' || queries !== undefined) && SEEDS_ASSUMPTION,
    start === 'established' && 'Nodes start with the tables that an hour of gossip would have given them.',
    queries !== undefined &&
      'Queries come from honest nodes that have been up for 10 s, and are not counted if their node fails.',
    queries !== undefined && !changes && 'Attributes never change.',
    moduleFileOf(protocol) !== undefined &&
      'A protocol module declares its own state per node, and its messages are measured. A node may use only machines of which news could have reached it, but the module is trusted to have sent that news.',
    uplink !== 'unlimited' && queries !== undefined && 'The grid has grown and settled before its uplinks are limited.',
    connections !== 'tcp' && lookups === undefined && 'Connections need no handshake.',
    `${uplink === 'unlimited' ? 'Bandwidth' : 'Downlinks'} and CPU time are unlimited, and no node is behind NAT.`,
  ]
  return [...new Set(all)].filter((text) => text !== false)
}
