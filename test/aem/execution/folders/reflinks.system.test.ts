import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, statfsSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { WorkingCopy } from '../../../../aem/execution/folders/working-copy.ts'
import { canMount } from '../../../support/mount.ts'
import { OPTIONAL } from '../../../support/optional.ts'
import { hasPrograms } from '../../../xfs/local-trees.ts'
import { folderWith, noise, openStore, upload } from '../../data/folders/fixture.ts'

const MIB = 1024 ** 2
const hasXfs = canMount() && hasPrograms('mkfs.xfs') && existsSync('/dev/loop-control')

test.runIf(hasXfs).for([
  { reflink: 1, mib: 0 },
  { reflink: 0, mib: 8 },
])('a copy of 8 MiB takes $mib MiB with reflink=$reflink', OPTIONAL, async ({ reflink, mib }) => {
  const [image, disk] = [join(folderWith({ image: '' }), 'image'), folderWith({})]
  truncateSync(image, 400 * MIB)
  execFileSync('mkfs.xfs', ['-q', '-m', `reflink=${reflink}`, image])
  execFileSync('mount', ['-o', 'loop', image, disk])
  onTestFinished(() => void execFileSync('umount', ['-l', disk]))
  const files = Object.fromEntries(Array.from({ length: 8 }, (_, at) => [at, noise(MIB - 1, at)]))
  const [store, work] = [openStore({}, join(disk, 'store')), join(disk, 'work')]
  const name = await upload(store, folderWith(files))
  mkdirSync(work)
  const freeMib = (): number => (statfsSync(disk).bfree * statfsSync(disk).bsize) / MIB
  const before = freeMib()
  const { manifest } = await WorkingCopy.checkOut(work, await store.manifest(name), {
    read: (sha256) => store.read(name, sha256),
    clone: (chunk, fd) => store.clone(name, chunk, fd),
  })
  expect(before - freeMib()).toBeCloseTo(mib, 0)
  for (const entry of manifest.entries.filter((one) => one.type === 'file')) {
    expect(readFileSync(join(work, entry.path)).equals(files[entry.path]!)).toBe(true)
    writeFileSync(join(work, entry.path), 'changed', { flag: 'r+' })
    expect(files[entry.path]!.equals(store.read(name, entry.chunks[0]!))).toBe(true)
  }
})
