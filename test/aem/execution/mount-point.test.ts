import { expect, onTestFinished, test, vi } from 'vitest'
import { isFreeMountPoint } from '../../../aem/execution/folder-path/mount-point.ts'

test.each(['/home/ana/my project', '/Users/ana/é', '/var/home/ana/a'])('a folder may appear at %s', (path) => {
  expect(isFreeMountPoint(path)).toBe(true)
})

test.each([
  ...['', '/', '/tmp', '/usr/src/a', '/proc/1', '/run/roost-cache', '/container/a', '/tmp/.home/.cache/a'],
  '/data/units/a.1.0.0123abcd/up/up/up/work',
  ...['/home/../etc', '//etc', '/home/a\nb', '/a'.repeat(40), '/data/units/a.1.0.0123abcd/work', '/tools'],
])('a folder may not appear at %j', (path) => {
  vi.stubEnv('PATH', '/tools/bin:/usr/bin')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(isFreeMountPoint(path)).toBe(false)
})
