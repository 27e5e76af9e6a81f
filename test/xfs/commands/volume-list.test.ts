import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { createOutput } from '../../../node/cli/output.ts'
import { DaemonGroups } from '../../../node/replica/daemon-groups.ts'
import { reportUnreachable } from '../../../xfs/commands/volume-list.ts'
import { Volumes } from '../../../xfs/protocol/index.ts'

/** Lists volumes on a node that knows of no failed peer, and whose directory search finds nothing. */
async function listVolumes(search: { readonly isComplete: boolean }): Promise<void> {
  const applications = { find: async () => ({ applications: [], ...search }) }
  const groups = new DaemonGroups({ applications, network: { mount() {}, serve() {} } } as never).for(() => {})
  const listing = await new Volumes({ groups, nodes: { list: () => [] } } as never).probeAll()
  reportUnreachable(createOutput({ stdout: new PassThrough(), stderr: new PassThrough() }, { json: false }), listing)
}

test('an empty volume list is an error if the directory search did not finish', async () => {
  await expect(listVolumes({ isComplete: true })).resolves.toBeUndefined()
  await expect(listVolumes({ isComplete: false })).rejects.toMatchObject({
    code: 'GROUP_UNREACHABLE',
    message: 'volumes may be missing because the search did not finish',
  })
})
