import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { attach } from '../../../xfs/mount/control/index.ts'

test('says where AppArmor allows mounts if one is denied', async () => {
  const bin = mkdtempSync(join(tmpdir(), 'roost-fusermount-'))
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(bin, { recursive: true })
  })
  writeFileSync(join(bin, 'fusermount3'), '#!/bin/sh\necho "fusermount3: mount failed: Permission denied" >&2; exit 1')
  // A helper with this bit is preferred. It has no effect on a script.
  chmodSync(join(bin, 'fusermount3'), 0o4700)
  vi.stubEnv('PATH', bin)
  const options = { source: 'home:/', isReadOnly: false, allowsOthers: false, readBytesMax: 4_096 }
  await expect(attach('/data/grid', 1, options)).rejects.toMatchObject({
    message: '/data/grid: fusermount3: mount failed: Permission denied',
    hint: expect.stringMatching(/AppArmor.*\/mnt.*\/etc\/apparmor.d\/local\/fusermount3/),
  })
})
