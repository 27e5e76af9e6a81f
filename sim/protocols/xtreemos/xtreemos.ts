/**
 * Our re-implementation of XtreemOS's resource selection (Costa, Napper, Pierre and van Steen, "Autonomous Resource
 * Selection for Decentralized Utility Computing", ICDCS 2009). Each machine is a point in a space of nested cells and
 * answers only for itself. It has neighbours for each level and dimension, which Vicinity selects from Cyclon's random
 * samples, and a query walks the cells that it overlaps depth first. docs/reference/simulator.md lists our own choices.
 */
import { ignoreEvents } from '../../engine/index.ts'
import { Cyclon, CYCLON_PARAMETERS, cyclonWire } from '../cyclon.ts'
import { type DiscoveryProtocol, PATIENT_MS } from '../protocol.ts'
import { CellSpace } from './cell-space.ts'
import { Router, routingWire } from './router.ts'
import { Vicinity, vicinityWire } from './vicinity.ts'

export const xtreemos: DiscoveryProtocol<'levels' | 'neighbours' | keyof typeof CYCLON_PARAMETERS> = {
  name: 'xtreemos',
  parameters: {
    ...CYCLON_PARAMETERS,
    levels: { default: 3, min: 1, max: 8 },
    neighbours: { default: 3, min: 1, max: 100 },
  },
  queryWires: [routingWire.id],
  timeoutMs: PATIENT_MS,
  setup({ parameters, ...grid }) {
    const space = new CellSpace(grid, parameters.levels)
    return {
      startNode(node) {
        const cyclon = new Cyclon(node, parameters)
        const vicinity = new Vicinity(node.profile, space, parameters)
        node.host.mount(cyclonWire, cyclon, (entries) => vicinity.learn(entries))
        node.host.mount(vicinityWire, vicinity, ignoreEvents)
        const router = new Router(node, space, vicinity)
        return {
          find: (query) => router.find(query),
          storedCount: () => cyclon.view.length + vicinity.entries.length,
          update: (profile) => vicinity.move(profile),
        }
      },
    }
  },
}
