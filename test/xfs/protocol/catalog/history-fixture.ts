import { catalogReply, undelete, type ReplyOf, type UndeleteRequest } from '../../../../xfs/protocol/index.ts'
import { CatalogFixture, OWNER } from './catalog-fixture.ts'

export const DAY_MS = 86_400_000

/** A catalog with a trash. With a `format` below 6, its entries lack what that format did not record. */
export class History extends CatalogFixture {
  readonly #format: number

  constructor(format = 6) {
    super()
    this.#format = format
    this.execute({ type: 'set-policy', trashMs: DAY_MS })
  }

  override execute(...request: Parameters<CatalogFixture['execute']>): ReturnType<CatalogFixture['execute']> {
    const reply = super.execute(...request)
    const { trash } = this.catalog.rows.history
    // The base class runs commands before this one has its fields.
    if (trash.size > 0 && this.#format < 6)
      for (const [key, { directory: _directory, successor: _successor, remover: _remover, ...former }] of [
        ...trash.entriesFrom(''),
      ])
        trash.set(key, former)
    return reply
  }

  mkdir(path: string, mode = 0o755): void {
    this.execute({ type: 'make-directory', place: { path }, mode })
  }

  remove(...paths: string[]): void {
    this.removeAs(undefined, ...paths)
  }

  removeAs(remover: number | undefined, ...paths: string[]): void {
    for (const path of paths)
      this.execute({
        type: 'remove',
        place: { path },
        isDirectory: this.stat(path).type === 'directory',
        ...(remover !== undefined && { remover }),
      })
  }

  pair(type: 'rename' | 'link', from: string, to: string): void {
    this.execute({ type, from: { path: from }, to: { path: to } })
  }

  stat(path: string) {
    return (this.query({ type: 'look', place: { path }, isLink: true }) as ReplyOf<'entry'>).entry
  }

  trash(by = OWNER) {
    return (this.query({ type: 'trash', by, path: '/', from: '' }) as ReplyOf<'trash'>).entries
  }

  undelete(path: string, { by = OWNER, ...request }: Partial<UndeleteRequest> & { by?: string } = {}) {
    return undelete(this.session(by), { path, ...request })
  }

  session(by = OWNER): never {
    return {
      name: 'home',
      known: async () => this.catalog.volume,
      query: async (_: string, query: any) => catalogReply(this.query({ ...query, by }), 'reply'),
      execute: async (_: string, command: any) => catalogReply(this.execute({ ...command, by }), 'reply'),
    } as never
  }

  changes(path: string, cursor?: string, by = OWNER) {
    return this.query({ type: 'changes', by, path, ...(cursor && { cursor }) }) as ReplyOf<'changes'>
  }

  events(path: string, cursor: string, by = OWNER): string[] {
    return this.changes(path, cursor, by).events.map((one) => [one.kind, one.from, one.path].filter(Boolean).join(' '))
  }

  tidy(): void {
    while (!(this.execute({ type: 'tidy' }) as ReplyOf<'tidied'>).isAll);
  }

  reload(chunks = [...this.catalog.snapshot()]): void {
    const load = this.catalog.restore()
    for (const chunk of chunks) load(chunk)
  }
}
