import assert from 'node:assert'
import type { Scenario } from '../scenario.ts'
import { playInWorker } from './worker-thread.ts'

/** Jobs and applications are looked up, and jobs followed, through the real kad-dht and gossipsub; see `run.ts`. */
export const directory: Scenario = {
  name: 'directory',
  summary: 'users find jobs and applications and follow job events under churn, on the real DHT and pub/sub',
  // Every node is a whole libp2p instance, and there is no model for larger grids.
  nodes: { min: 8, max: 300, default: 200 },
  settings: {
    cycles: '30',
    churn: '0.01',
    speedup: '',
    kill: '',
    lookups: '1000',
    population: 'uniform:2',
    latency: '',
    loss: '',
    // Nodes that all fit in one cell know each other, and route no lookups.
    protocol: 'roost:cellSize=32',
  },
  roostParameters: ['cellSize', 'groupings', 'view', 'gossipMs', 'exchangeMs', 'probeMs', 'suspicionMs'],
  assumptions: [
    'A new node joins through one that is up, and there is no churn before the first cycle.',
    'Scheduling and Raft do not run: a job gets a new controller, and an application a new node, 10 s after losing the old one.',
    'Only things that exist are looked up, and a lookup whose asker or target leaves is not counted.',
  ],
  delegate: playInWorker,
  play: () => assert.fail('the scenario directory runs only in its worker thread'),
}
