import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { Machine, until } from '../support/machine.ts'
import { canMount } from '../support/mount.ts'
import { Tape } from '../xfs/service/archives/tape.ts'
import { GridNode } from './grid.ts'
import { buildRelease, THIRD_RELEASE } from './release.ts'

const [current, released] = [new Machine(), new GridNode('n2')]
afterAll(() => Promise.all([current.end(), released.end()]))

test('a node of 0.3 lists a freed file, says that it is archived, and reads it after a recall', async () => {
  const tape = new Tape(join(current.home, 'tape'))
  current.configure(JSON.stringify({ plugins: { xfs: { archives: { tape: tape.settings } } } }))
  await current.up()
  await current.json('fs', 'mk', 'lab', '--shared')
  await current.runWith({ stdin: 'precious' }, 'fs', 'put', '-', 'lab:/a')
  await current.json('fs', 'chmod', '666', 'lab:/a')
  await current.json('fs', 'archive', '--free', 'lab:/a')

  await released.start(buildRelease(THIRD_RELEASE), '--join', (await current.json('invite')).ticket)
  await until('the file is listed', async () => (await released.run('fs', 'ls', 'lab:/')).stdout === 'a\n')
  for (const line of ['cat lab:/a', 'get lab:/a a', 'put --append node.yaml lab:/a']) {
    const { status, stdout, stderr } = await released.run('fs', ...line.split(' '))
    expect(status).not.toBe(0)
    expect(stdout).toBe('')
    expect(stderr).toContain('is archived in tape; bring it back with `roost fs recall`')
  }
  if (canMount()) {
    using mount = await released.mount('lab')
    expect(statSync(join(mount.directory, 'a')).size).toBe(8)
    expect(() => readFileSync(join(mount.directory, 'a'))).toThrow('EACCES')
  }
  await current.json('fs', 'recall', 'lab:/a')
  expect(await released.text('fs cat lab:/a')).toBe('precious')
})
