import { expect, test } from 'vitest'
import { grantBodyOf, requireWithinGrant } from '../../../../aem/protocol/children/grant.ts'
import { readDescription, type JobFields } from '../../../../aem/protocol/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'

function submit(fields: JobFields, network: boolean): void {
  const parent = readDescription({ run: 'true', children: 1, isolate: { network } })
  requireWithinGrant(readDescription({ run: 'true', isolate: true, ...fields }), grantBodyOf(parent, 'node' as PeerId))
}

test.each<JobFields>([
  { isolate: { network: true } },
  { stage: { from: { a: 'https://example.org/a' } } },
  { stage: { from: { a: 'ftp://example.org/a' } } },
  { stage: { upload: { a: 'sftp://example.org/a' } } },
  { stage: { out: ['a'], to: 'https://example.org/a' } },
  { notify: { web: 'https://example.org/a' } },
  { notify: { mail: 'ana@example.org' } },
  { container: 'docker://example.org/a' },
])('only a parent with network may have a child with %j', (fields) => {
  expect(() => submit(fields, true)).not.toThrow()
  expect(() => submit(fields, false)).toThrow('because its parent has no')
})

test('the child of a parent without network may use volumes and offered images', () => {
  expect(() => submit({ stage: { from: { a: 'data:/a' } }, container: 'debian' }, false)).not.toThrow()
})
