import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { describeTree, hasPrograms } from '../../local-trees.ts'
import { unpackScript } from './unpack-script.ts'

/** Root may write into read-only directories, which would hide a failure. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {}

test.skipIf(!hasPrograms('rsync'))("the manual's commands unpack bundles for an ordinary user", () => {
  const cwd = mkdtempSync('/tmp/roost-unpack-')
  const sh = (script: string): unknown => execFileSync('sh', ['-c', script], { cwd, stdio: 'pipe', ...USER })
  chmodSync(cwd, 0o777)
  onTestFinished(() => {
    execFileSync('chmod', ['-R', 'u+w', cwd])
    rmSync(cwd, { recursive: true })
  })
  sh(`set -e; mkdir -p source/lab; cd source
    bundle() { find lab -type f -exec sha256sum {} + >lab-$1.sha256; tar cf ../lab-$1.tar lab lab-$1.sha256; }
    mkdir -p lab/raw lab/was/sub; echo 1 | tee lab/raw/f lab/was/sub/f lab/file; ln -s raw lab/link
    touch -t 200101010000 lab/raw/f; chmod 555 lab/raw lab/was/sub lab/was; bundle 1
    chmod -R u+w lab/was; rm -r lab/was lab/file lab/link; mkdir lab/file lab/link
    echo 2 | tee lab/raw/f lab/was lab/file/f lab/link/g; ln lab/was lab/twin
    find lab -exec touch -t 200101010000 {} +; bundle 2`)
  sh(unpackScript('lab'))
  expect(describeTree(join(cwd, 'lab'))).toEqual(describeTree(join(cwd, 'source/lab')))
  sh('cd source; echo 3 >lab/was; tar cf ../lab-2.tar lab lab-2.sha256')
  expect(() => sh(unpackScript('lab'))).toThrow('did NOT match')
})
