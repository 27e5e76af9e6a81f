import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Remover } from '../../../aem/execution/system/remover.ts'
import { temporaryDirectory } from './fixture.ts'

const NOBODY = 65_534

test('removes many directories at once, including those requested meanwhile', async () => {
  const root = temporaryDirectory()
  const remover = new Remover()
  const remove = (name: string): Promise<void> => {
    mkdirSync(join(root, name, 'within'), { recursive: true })
    return remover.remove(join(root, name))
  }
  const first = Array.from({ length: 450 }, (_, index) => remove(`-${index} *`))
  await first[0]
  await Promise.all([...first, remove('late')])
  expect(readdirSync(root)).toEqual([])
})

test('removes read-only directories without following links', () => {
  const root = temporaryDirectory()
  const [sandbox, outside] = [join(root, 'sandbox'), join(root, 'outside')]
  mkdirSync(join(sandbox, 'locked'), { recursive: true })
  writeFileSync(outside, '', { mode: 0o400 })
  symlinkSync(outside, join(sandbox, 'locked', 'link'))
  chmodSync(join(sandbox, 'locked'), 0o500)
  // Root ignores permissions, so run as another user.
  const isRoot = process.getuid!() === 0
  if (isRoot) execFileSync('chown', ['-hR', String(NOBODY), root])
  const script = `
    const { Remover } = await import('${import.meta.resolve('../../../aem/execution/system/remover.ts')}')
    if (${isRoot}) process.setuid(${NOBODY})
    await new Remover().remove('${sandbox}')`
  execFileSync(process.execPath, ['--input-type=module', '-e', script], { cwd: '/' })
  expect(readdirSync(root)).toEqual(['outside'])
  expect(statSync(outside).mode & 0o777).toBe(0o400)
})

test('names a path that it cannot remove', async () => {
  await expect(new Remover().remove('/proc/self/fdinfo')).rejects.toMatchObject({
    code: 'STORE_FAILED',
    message: '/proc/self/fdinfo cannot be removed',
  })
})
