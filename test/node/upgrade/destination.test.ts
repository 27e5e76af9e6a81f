import { describe, expect, test } from 'vitest'
import { findDestination } from '../../../node/cli/commands/upgrade/destination.ts'
import type { Installation } from '../../../node/service/index.ts'
import { temporaryDirectory } from '../data/temporary.ts'

/** Not even root can write there. */
const READ_ONLY = '/proc/sys'
const debian: Installation = { kind: 'debian', home: '/usr/lib/roost' }
const find = (installation: Installation, prefix?: string) =>
  findDestination({ installation, prefix, service: undefined, roost: 'roost' })
const stepsFor = (installation: Installation): unknown => {
  const destination = find(installation)
  return 'steps' in destination && destination.steps('/my data/file')
}

describe('an installation that roost cannot replace', () => {
  test('gets the command for apt', () => {
    expect(find(debian).format).toBe('deb')
    expect(stepsFor(debian)).toContain(
      "sudo apt install --reinstall '/my data/file' && roost down && roost up --detach",
    )
  })

  test('gets the command for tar', () => {
    expect(stepsFor({ kind: 'tarball', home: `${READ_ONLY}/lib/roost`, prefix: READ_ONLY })).toContain(
      `sudo tar -xzf '/my data/file' --strip-components=1 -C ${READ_ONLY}`,
    )
  })

  test('moves to a prefix only on request', () => {
    const checkout: Installation = { kind: 'checkout', home: '/src/roost' }
    const prefix = temporaryDirectory()
    expect(() => find(checkout)).toThrow('runs from a checkout')
    expect(() => find(checkout, READ_ONLY)).toThrow(`you cannot write to ${READ_ONLY}`)
    expect([find(checkout, prefix), find(debian, prefix)]).toEqual(Array(2).fill({ format: 'tar.gz', prefix }))
  })
})
