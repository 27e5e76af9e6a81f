import { rmdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { makeMountRoot } from '../../../aem/execution/mounts/mounting.ts'

test("a job's mount points are where AppArmor allows them, wherever TMPDIR is", async () => {
  vi.stubEnv('TMPDIR', '/var/tmp')
  onTestFinished(() => void vi.unstubAllEnvs())
  const root = await makeMountRoot()
  rmdirSync(root)
  expect(dirname(root)).toBe('/tmp')
})
