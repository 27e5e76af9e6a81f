import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { recover } from '../../../node/cli/commands/recover.ts'
import { createOutput } from '../../../node/cli/output.ts'
import { DaemonRecovery } from '../../../node/recovery/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { peerIds } from '../../overlay/descriptor/manual-env.ts'

const [self, ...voters] = peerIds(4) as [PeerId, ...PeerId[]]

/** Returns an admin's view of a volume whose replicas on n1, n2 and n3 are in these states. */
function volumeWith(...states: ('voter' | 'learner' | 'down' | 'revoked')[]): DaemonRecovery {
  const view = {
    nodes: new Map(voters.map((id, index) => [id, { id, name: `n${index + 1}` }])),
    retiring: new Set(),
    rebuilds: [],
    ownerRebuilds: [],
    standingOf: (_kind: string, id: PeerId) => (states[voters.indexOf(id)] === 'revoked' ? 'revoked' : 'active'),
    isRetired: () => false,
  }
  const peerFetch = (peer: PeerId) => async (): Promise<Response> => {
    const state = states[voters.indexOf(peer)]
    if (state === 'down' || state === 'revoked') throw new RoostError('PEER_UNREACHABLE', 'it is down')
    const replica = { id: 'volume.home.0123456789ab', state, lastIndex: 5, lastTerm: 1, voters, learners: [], run: 1 }
    const rest = { contents: [], obeyed: [], unreplicated: [], dormantKinds: [], isRetiring: false, hasSetAside: false }
    return Response.json({ replicas: [replica], ...rest })
  }
  return new DaemonRecovery({
    vo: { roster: { view } },
    network: { self, peerFetch },
    nodes: { list: () => [], get: () => undefined },
    groups: {
      list: () => [],
      published: async () => [],
      recovery: { hooksOf: () => undefined, setAside: async () => [], mergeNotes: () => [] },
    },
  } as never)
}

test('distinguishes a restored machine from a lost one', async () => {
  const recovery = volumeWith('voter', 'learner', 'down')
  expect((await recovery.preview()).groups).toMatchObject([
    { state: 'lost', missing: ['n3'], warnings: [expect.stringContaining('n2 is up')] },
  ])
  expect(await recovery.checks()).toMatchObject([{ name: 'quorum', hint: expect.stringMatching(/^start n3;/) }])
})

test('names no machine to start or remove if all have been restored', async () => {
  const recovery = volumeWith('learner', 'learner', 'learner')
  expect((await recovery.preview()).groups).toMatchObject([{ state: 'lost', missing: [] }])
  expect(await recovery.checks()).toMatchObject([{ state: 'failed', hint: expect.stringContaining('cannot vote') }])
  const { obstacles } = await recovery.retirementOf('n2').status()
  expect(obstacles).toEqual([expect.stringContaining('no quorum; run `roost recover`')])
})

test.each([
  ['down', /n2 \(missing\), n3 \(revoked\)[^]*If n2 can be started/],
  ['revoked', /n2 \(revoked\), n3 \(revoked\)[^]*nothing was changed; run `roost recover --yes`/],
] as const)('`roost recover` does not advise starting a revoked machine if another is %s', async (state, expected) => {
  const stream = new PassThrough()
  const output = createOutput({ stdout: stream, stderr: stream }, { json: false })
  const fetch = async (): Promise<Response> => Response.json(await volumeWith('voter', state, 'revoked').preview())
  await recover({ output, fetch } as never, [], {})
  expect(String(stream.read())).toMatch(expected)
})
