import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../aem/execution/fixture.ts'
import { Machine } from '../../support/machine.ts'
import { canMount } from '../../support/mount.ts'
import { OPTIONAL } from '../../support/optional.ts'
import { hasPrograms } from '../../xfs/local-trees.ts'

const hasLoopDisks = canMount() && hasPrograms('mkfs.ext4') && existsSync('/dev/loop-control')

/** Mounts an ext4 disk. `cutPower` replaces it with what has reached its device. */
function loopDisk(): { readonly path: string; cutPower(): void } {
  const place = temporaryDirectory()
  const [image, remains, path] = [join(place, 'image'), join(place, 'remains'), join(place, 'disk')]
  writeFileSync(image, '')
  truncateSync(image, 512 * 1024 ** 2)
  execFileSync('mkfs.ext4', ['-q', image])
  mkdirSync(path)
  execFileSync('mount', ['-o', 'loop', image, path])
  onTestFinished(() => void execFileSync('umount', ['-l', path]))
  const cutPower = (): void => {
    execFileSync('cp', ['--sparse=always', image, remains])
    execFileSync('umount', ['-l', path])
    execFileSync('mount', ['-o', 'loop', remains, path])
  }
  return { path, cutPower }
}

test.runIf(hasLoopDisks)('the logs and results of jobs that are done survive a power cut', OPTIONAL, async () => {
  const disk = loopDisk()
  const machine = new Machine({ ROOST_DATA: join(disk.path, 'data') })
  onTestFinished(() => machine.end())
  const daemon = await machine.up()
  const run = 'mkdir out; echo "result $ROOST_ARRAY_INDEX" >out/file; echo log'
  const { id: array } = await machine.ask('/v1/jobs', { job: { run, array: '1-60', stage: { out: ['out/*'] } } })
  await machine.json('wait', array)
  const { id: single } = await machine.ask('/v1/jobs', { job: { run, stage: { out: ['out/*'] } } })
  await machine.json('wait', single)
  await machine.kill(daemon)
  disk.cutPower()

  await machine.up()
  expect(await machine.run('logs', single)).toMatchObject({ status: 0, stdout: 'log\n' })
  await machine.json('get', single, '--to', 'single')
  expect(readFileSync(join(machine.home, 'single/out/file'), 'utf8')).toBe('result \n')
  await machine.json('get', array, '--to', 'array')
  const results = execFileSync('find', ['array', '-type', 'f', '-exec', 'cat', '{}', '+'], { cwd: machine.home })
  expect(new Set(String(results).match(/result \d+/g)).size).toBe(60)
})
