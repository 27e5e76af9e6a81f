import { expect, onTestFinished, test } from 'vitest'
import { createGrid, GridNode, startGrid } from '../support/grid-node.ts'
import { until } from '../support/machine.ts'
import { documentedSteps, untilCaughtUp, untilVolumeIsWhole, WAIT_MS } from '../support/procedures.ts'

test("a volume's owner recovers it, and the lost machines' newer files merge", { timeout: 900_000 }, async () => {
  const grid = createGrid()
  const [n1, n2, n3] = grid
  const n4 = new GridNode('n4')
  onTestFinished(async () => void (await Promise.all([...grid, n4].map((node) => node.end()))))
  const untilReads = (node: GridNode, path: string, text: string): Promise<void> =>
    until(`${node.name} reads ${path}`, async () => (await node.run('fs', 'cat', path)).stdout === text, WAIT_MS)
  const untilWrites = (node: GridNode, path: string, stdin: string): Promise<void> =>
    until(
      `${path} is written`,
      async () => (await node.runWith({ stdin }, 'fs', 'put', '-', path)).status === 0,
      WAIT_MS,
    )
  await startGrid(grid)
  await n3.text('fs mk home')
  await n3.text('fs put - home:/both.txt', 'old')
  await n3.text('fs chmod 777 home:/ home:/both.txt')
  await n2.text('fs mk vault --encrypted')
  await untilVolumeIsWhole(n3, 'home')
  await untilCaughtUp(n3, [n1, n2])
  // This machine has no replica, so it cannot tell who owns the volume.
  await n4.start('--join', (await n1.json('invite')).ticket)
  await untilReads(n4, 'home:/both.txt', 'old')

  await n3.stop('SIGKILL')
  await untilWrites(n2, 'home:/new', 'theirs')
  await untilWrites(n2, 'home:/both.txt', 'theirs')
  await untilWrites(n2, 'vault:/secret', 'secret')
  await Promise.all([n1.stop('SIGKILL'), n2.stop('SIGKILL')])
  await n3.start()
  await until('home has no quorum', async () => (await n3.ask('/vo/recovery/volumes/home')).groups.length > 0, WAIT_MS)
  expect(await n4.run('recover', 'home', '--yes')).toMatchObject({ status: 4 })
  expect(await n3.run('recover', 'vault', '--yes')).toMatchObject({ status: 4 })
  for (const { line } of documentedSteps('Recover your own volume'))
    expect(await n3.text(line)).toContain('volume home: rebuilt')
  await untilWrites(n3, 'home:/both.txt', 'mine')
  await untilReads(n4, 'home:/both.txt', 'mine')

  await n2.start()
  await untilReads(n3, 'home:/new', 'theirs')
  await untilReads(n3, 'home:/both.conflict-n2.txt', 'theirs')
  expect(await n2.text('fs cat home:/both.txt')).toBe('mine')
  await until('n2 has merged', async () => (await n2.ask('/vo/recovery')).setAside.length === 0, WAIT_MS)
  await until('n2 names the conflict', async () => (await n2.text('status')).includes('both.conflict-n2.txt'), WAIT_MS)
  expect((await n2.ask('/doctor')).checks).toContainEqual(expect.objectContaining({ name: 'merge', state: 'warning' }))
  expect(await n2.json('fs', 'merge', 'vault')).toMatchObject({ mergedCount: 0 })

  await n3.stop()
  await n3.start()
  await untilReads(n3, 'home:/new', 'theirs')
})
