import { globSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine } from '../../support/machine.ts'

const machine = new Machine()
const [store, good] = [join(machine.dataDir, 'plugins/xfs/store'), join(machine.home, 'good')]
const MARK = 'in the third chunk'

beforeAll(async () => {
  mkdirSync(good)
  writeFileSync(join(good, 'sample'), 'data '.repeat(500_000) + MARK)
  await machine.up()
  await machine.json('fs', 'mk', 'lab')
  await machine.json('fs', 'sync', `${good}/`, 'lab:/')
})
afterAll(() => machine.end())

function rot(): void {
  for (const pack of globSync(join(store, 'packs/*/*')))
    writeFileSync(pack, readFileSync(pack, 'latin1').replace(MARK, MARK.toUpperCase()), 'latin1')
}

test('reads and checks name a damaged file, and sync repairs it', async () => {
  rot()
  expect((await machine.run('fs', 'get', 'lab:/sample', machine.home)).stderr).toContain('lab:/sample is damaged')
  for (const command of ['fs scrub lab', 'fs health', 'doctor'])
    expect(await machine.run(...command.split(' '))).toMatchObject({
      status: 1,
      stdout: expect.stringContaining('/sample'),
    })
  await machine.json('fs', 'sync', `${good}/`, 'lab:/')
  expect(await machine.run('fs', 'scrub', 'lab')).toMatchObject({ status: 0 })
})

test('put repairs damage that has not been noticed yet', async () => {
  rot()
  await machine.json('fs', 'put', join(good, 'sample'), 'lab:/')
  expect((await machine.run('fs', 'tail', '-c', String(MARK.length), 'lab:/sample')).stdout).toBe(MARK)
})

test('appends take about their own size', async () => {
  const usedBytes = async (): Promise<number> => (await machine.json('fs', 'disks')).disks[0].usedBytes
  const [before, line] = [await usedBytes(), join(machine.home, 'line')]
  writeFileSync(line, 'a line')
  for (let count = 0; count < 3; count++) await machine.json('fs', 'put', '--append', line, 'lab:/sample')
  expect((await usedBytes()) - before).toBeLessThanOrEqual(8_192)
})

test('names a missing disk, and needs no restart when it is back', async () => {
  renameSync(store, `${store}.off`)
  expect((await machine.run('fs', 'disks')).stderr).toContain(`--replaced ${store}`)
  expect((await machine.run('fs', 'put', join(good, 'sample'), 'lab:/new')).stderr).toContain(`${store} is missing`)
  expect((await machine.run('fs', 'scrub', 'lab')).stdout).toContain('damaged: lab:/sample')
  renameSync(`${store}.off`, store)
  await machine.json('fs', 'disks')
  expect(await machine.run('fs', 'scrub', 'lab')).toMatchObject({ status: 0 })
})
