import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { exportArchive, importArchive } from '../../../xfs/commands/archive/index.ts'
import { show } from '../../../xfs/commands/list.ts'
import { sync } from '../../../xfs/commands/sync.ts'
import { makeVolume } from '../../../xfs/commands/volumes.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { describeTree, hasPrograms, shell, VARIED_TREE } from '../local-trees.ts'

/** Exchanges archives with the real GNU tar. */

let grid: LiveGrid
const local = (path: string): string => join(grid.dir, 'work', path)
const sh = (script: string): string => shell(local(''), script)
const unpack = (file: string, path: string): Promise<unknown> =>
  grid.command(1, (context) => importArchive(context, local(file), `v:/${path}`))
const pack = (path: string, file: string): Promise<unknown> =>
  grid.command(1, (context) => exportArchive(context, `v:/${path}`, local(file)))

async function stored(path: string): Promise<Record<string, string>> {
  await grid.command(1, (context) => sync(context, `v:/${path}/`, local(`${path}.got`), {}))
  return describeTree(local(`${path}.got`))
}

function extracted(file: string, flags = ''): Record<string, string> {
  expect(sh(`mkdir ${file}.out; LC_ALL=C.UTF-8 tar -xpf ${file} ${flags} -C ${file}.out 2>&1`)).toBe('')
  return describeTree(local(`${file}.out`))
}

describe.skipIf(!hasPrograms('tar', 'setfattr', 'setfacl', 'xz', 'bzip2', 'zstd') || process.getuid?.() !== 0)(
  'with GNU tar',
  () => {
    beforeAll(async () => {
      grid = await LiveGrid.start(1, () => {})
      await grid.waitForStores()
      await grid.command(1, (context) => makeVolume(context, 'v', {}))
      mkdirSync(local('tree'), { recursive: true })
      shell(local('tree'), VARIED_TREE)
    })
    afterAll(() => grid.end())

    test.each([
      ['gnu', '-H gnu -S'],
      ['pax', '-H pax -S'],
      ['sparse0', '-H pax --sparse-version=0.0'],
      ['sparse1', '-H pax --sparse-version=0.1'],
      ['ustar', "-H ustar --exclude='nnn*' --exclude=long-link"],
      ['v7', "-H v7 --exclude='nnn*' --exclude=long-link --exclude=sparse"],
    ])('import unpacks the format %s as tar does', async (name, flags) => {
      sh(`tar -cf ${name}.tar ${flags} -C tree .`)
      await unpack(`${name}.tar`, name)
      expect(await stored(name)).toEqual(extracted(`${name}.tar`))
    })

    test('tar unpacks an export to the original tree, with its holes', async () => {
      await grid.command(1, (context) => sync(context, local('tree'), 'v:/', {}))
      await pack('tree', 'tree.tar')
      expect(extracted('tree.tar')).toEqual(describeTree(local('tree')))
      expect(statSync(local('tree.tar')).size).toBeLessThan(3.1 * 2 ** 20)
      expect(statSync(local('tree.tar.out/hole')).blocks).toBe(0)
      await expect(pack('tree', 'tree.tar')).rejects.toMatchObject({ code: 'CONFLICT' })
    })

    test.each(['gz', 'zst', 'xz', 'bz2'])('reads and writes .%s, and notices a missing last byte', async (suffix) => {
      sh(`tar -H pax -caf in.tar.${suffix} -C tree/sub .; head -c -1 in.tar.${suffix} >cut.${suffix}`)
      await unpack(`in.tar.${suffix}`, suffix)
      await pack(suffix, `out.tar.${suffix}`)
      expect(statSync(local(`out.tar.${suffix}`)).size).toBeLessThan(1_000)
      expect(extracted(`out.tar.${suffix}`)).toEqual(describeTree(local('tree/sub')))
      await expect(unpack(`cut.${suffix}`, suffix)).rejects.toMatchObject({ code: 'ARCHIVE_INVALID' })
    })

    test('binary attributes and ACLs survive both directions, and an ACL entry for a stranger is reported', async () => {
      sh(`mkdir -p meta/d; cd meta; touch f; setfattr -n 'user.a=b%' -v 0x00ff0a3d f; setfattr -n user.empty d
      setfacl -m g::rx,m::rwx d; setfacl -d -m o::- d; tar --xattrs --acls -cf ../meta.tar .`)
      await unpack('meta.tar', 'meta')
      await pack('meta', 'meta2.tar')
      extracted('meta2.tar', '--xattrs --acls')
      const metadata = (directory: string): string => sh(`cd ${directory}; getfattr -d -e hex d f; getfacl -c d f`)
      expect(metadata('meta2.tar.out')).toBe(metadata('meta'))
      sh('setfacl -m u:daemon:rwx meta/f; tar --acls -cf stranger.tar -C meta f')
      await expect(unpack('stranger.tar', 'meta')).rejects.toThrow('cannot keep ACL entry user:daemon:rwx')
      // A file has no ACL, so the mask must not become its group's rights.
      expect(await grid.command(1, (context) => show(context, 'v:/meta/f'))).toMatchObject({ mode: 0o644 })
    })

    test('import skips unsafe and unstorable names, and the last of two entries wins', async () => {
      sh(String.raw`mkdir -p evil/safe; cd evil; echo old >safe/victim; tar -cf ../safe.tar safe; echo new >f; ln f h; ln -s ../safe out; ln -s ../safe/victim twice
      add() { tar -rPf ../evil.tar --transform="s,^f\$,$1,$2" f $3; }
      tar -cf ../evil.tar out twice; add ../safe/victim; add out/victim; add twice; add /absolute; add $'caf\xe9'; add $(printf 'n%.0s' {1..256})
      add ../safe/victim R h`)
      await unpack('safe.tar', 'jail')
      await expect(unpack('evil.tar', 'jail/in')).rejects.toMatchObject({ exitCode: 1, data: { count: 5 } })
      expect(Object.keys(await stored('jail'))).toEqual([
        '.',
        'in',
        'in/absolute',
        'in/f',
        'in/out',
        'in/twice',
        'safe',
        'safe/victim',
      ])
      expect(sh('cd jail.got; cat safe/victim in/twice')).toBe('old\nnew\n')
    })

    test.each([0, 100, 1_024, 1_100, 1_500_000])(
      'an archive cut at byte %i fails and leaves no partial file',
      async (bytes) => {
        sh(
          `echo small >small; yes | head -c 2M >large; tar -cf whole.tar small large; head -c ${bytes} whole.tar >cut.tar`,
        )
        await expect(unpack('cut.tar', `cut${bytes}`)).rejects.toMatchObject({ code: 'ARCHIVE_INVALID' })
        if (bytes < 1_024) return
        await stored(`cut${bytes}`)
        expect(readFileSync(local(`cut${bytes}.got/small`), 'utf8')).toBe('small\n')
        expect(existsSync(local(`cut${bytes}.got/large`))).toBe(false)
      },
    )
  },
)
