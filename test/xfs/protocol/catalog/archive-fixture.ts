import type { ReplyOf } from '../../../../xfs/protocol/index.ts'
import { OWNER, type CatalogFixture } from './catalog-fixture.ts'

export function listForArchive(
  fixture: CatalogFixture,
  path: string,
  { by = OWNER, isFreedOnly = false, after = '' } = {},
) {
  return fixture.query({ type: 'archive-list', by, place: { path }, after, isFreedOnly }) as ReplyOf<'archive-list'>
}

/** Returns the command that records and frees the listed files. */
export function archiveCommand({ entries }: ReplyOf<'archive-list'>, path = '/') {
  const copy = { bundle: 'bundle.tar', offset: 0, sha256: 'a'.repeat(64) }
  const files = entries.flatMap(({ inode, contents }) => (contents ? { inode, map: contents.map, ...copy } : []))
  return { type: 'archive', place: { path }, archive: 'tape', frees: true, files } as const
}

/** Archives the files at a path, and returns the outcomes. */
export function archive(fixture: CatalogFixture, path: string, { by = OWNER, frees = true } = {}): readonly string[] {
  const command = archiveCommand(listForArchive(fixture, path), path)
  return (fixture.execute({ ...command, by, frees }) as ReplyOf<'archived'>).outcomes
}
