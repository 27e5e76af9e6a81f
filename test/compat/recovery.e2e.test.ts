import { expect, test } from 'vitest'
import { until } from '../support/machine.ts'
import { documentedSteps, untilLost, untilVolumeIsWhole, WAIT_MS } from '../support/procedures.ts'
import { sweep } from '../support/seed.ts'
import { createGrid, removeGrid, waitForMembers, waitForStores, type GridNode } from './grid.ts'
import { buildRelease, CURRENT, RELEASES, SECOND_RELEASE } from './release.ts'

function untilReads(node: GridNode, name: string): Promise<void> {
  return until(
    `${node.name} reads ${name}`,
    async () => (await node.run('fs', 'cat', `home:/${name}`)).stdout === name,
    WAIT_MS,
  )
}

// The cases mostly wait for failures to be detected, so they run at the same time.
test.concurrent.for(['HEAD', ...sweep([SECOND_RELEASE], RELEASES.slice(1))])(
  'an old majority of the first release returns after a recovery by %s',
  { timeout: 600_000 },
  async (commit, { onTestFinished }) => {
    const grid = createGrid()
    const [n1, n2, n3] = grid
    onTestFinished(() => removeGrid(grid))
    const newer = commit === 'HEAD' ? CURRENT : buildRelease(commit)
    const release = buildRelease()
    await n1.start(newer)
    for (const node of [n2, n3]) await node.start(release, '--join', (await n1.json('invite')).ticket)
    await waitForMembers(grid)
    await n1.text('fs mk home')
    await n1.text('fs chmod 777 home:/')
    await n1.text('fs put - home:/before', 'before')
    await untilVolumeIsWhole(n1, 'home')

    await n1.stop()
    await waitForStores(n2, 'home')
    await n2.text('fs put - home:/missed', 'missed')
    await Promise.all([n2.stop('SIGKILL'), n3.stop('SIGKILL')])
    await n1.start(newer)
    await untilLost(n1, 1)
    expect(await n1.json('recover', '--yes')).toMatchObject({ groups: [{ name: 'volume.home', state: 'rebuilt' }] })
    await n1.text('fs put - home:/after', 'after')

    await Promise.all([n2.start(release), n3.start(release)])
    for (const node of [n2, n3]) await untilReads(node, 'after')
    await waitForStores(n3, 'home')
    await n3.text('fs put - home:/returned', 'returned')
    for (const name of ['before', 'returned']) await untilReads(n1, name)
    expect(await n2.text('fs ls home:/')).not.toContain('missed')

    await n2.stop()
    await n2.start(newer)
    if (newer !== CURRENT) {
      await until(
        'n2 has set its replica aside',
        async () => (await n2.ask('/doctor')).checks.some(({ name }: any) => name === 'set-aside replicas'),
        WAIT_MS,
      )
      await Promise.all([n1.stop(), n2.stop()])
      await Promise.all([n1.start(CURRENT), n2.start(CURRENT)])
    }
    await untilReads(n2, 'after')
    if (newer === CURRENT) {
      await untilReads(n1, 'missed')
      await until('n2 has merged', async () => (await n2.ask('/vo/recovery')).setAside.length === 0, WAIT_MS)
      return
    }
    // An earlier release has not recorded that n2 had a replica, and n2's user does not own the volume.
    for (const { line } of documentedSteps('If lost machines return')) await n2.text(line)
    expect(['missed', 'before'].map((name) => n2.read(`saved/volume.home/${name}`))).toEqual(['missed', ''])
    expect((await n2.ask('/vo/recovery')).setAside).toEqual([])
  },
)
