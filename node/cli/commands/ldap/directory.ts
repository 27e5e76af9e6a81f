import { oneLine } from '../../../../lib/terminal/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { equalityFilter, nameFilter } from './filters.ts'
import type { LdapEntry, LdapSearch } from './ldapsearch.ts'
import type { SyncFile } from './sync-file.ts'

interface LdapUser {
  readonly login: string
  /** The ids of the members that the user is said to be. Empty for someone who does not use the grid. */
  readonly memberIds: readonly string[]
}

export interface LdapGroup {
  readonly users: readonly LdapUser[]
  /** The logins and names of the users whom the group lists, but whose entries are deleted or unreadable. */
  readonly missing: readonly string[]
  /** The names of the nested groups whose members are unreadable, and of the unreadable entries that may be groups. */
  readonly unreadGroups: readonly string[]
}

/** The most entries to read one by one for a group: nested groups, and users outside the base. */
const LOOKUPS_COUNT_MAX = 1_000
/** The most users to ask for in one search. Servers limit a reply to 500 entries or more, whatever its pages. */
const BATCH_COUNT_MAX = 100
/** How many searches run at once. Each is a process and a connection. */
const SEARCHES_COUNT_MAX = 4
/** The attribute in which each class of group lists its members. */
const MEMBER_ATTRIBUTES = [
  [/^group(OfNames|OfMembers)?$/i, 'member'],
  [/^groupOfUniqueNames$/i, 'uniqueMember'],
  [/^posixGroup$/i, 'memberUid'],
] as const

/**
 * The groups of a directory, with their users. It asks only for the users whom a group or the file names, because servers
 * refuse to list all. Logins and names are compared without regard to case.
 */
export class LdapDirectory {
  readonly #file: SyncFile
  readonly #search: LdapSearch
  readonly #listed: ReadonlyMap<string, [login: string, id: string][]>
  readonly #byName = new Map<string, LdapEntry>()
  readonly #byLogin = new Map<string, LdapEntry[]>()
  /** The filters whose users are all known. */
  readonly #asked = new Set<string>()

  private constructor(file: SyncFile, search: LdapSearch) {
    this.#file = file
    this.#search = search
    this.#listed = Map.groupBy(Object.entries(file.users ?? {}), ([login]) => login.toLowerCase())
  }

  /** Reads the users in the file. Throws `LDAP_FAILED` if the base has no users, or a reply is not whole. */
  static async open(file: SyncFile, search: LdapSearch): Promise<LdapDirectory> {
    const { base, 'login-attribute': login } = file
    // This search runs alone, so that a wrong password is tried only once.
    const [anyone] = await search({ base, scope: 'sub', filter: `(${login}=*)`, attributes: [login], isSample: true })
    if (!anyone?.has(login.toLowerCase()))
      throw new RoostError('LDAP_FAILED', `${base} has no readable entry with the attribute ${login}`, {
        hint: 'check `base`, `login-attribute`, and what `bind-dn` may read',
      })
    const directory = new LdapDirectory(file, search)
    await directory.#readLogins(Object.keys(file.users ?? {}))
    return directory
  }

  /** Reads a group with the groups nested in it. Throws `LDAP_FAILED` if it is not there, or a reply is not whole. */
  async group(name: string): Promise<LdapGroup> {
    const top = await this.#lookUp(name)
    if (!top || !isGroupEntry(top)) throw failure(`${name} is not a group, does not exist, or is unreadable`)
    const users = new Set<LdapEntry>()
    const missing = new Set<string>()
    const unreadNames: string[] = []
    const unreadGroups: string[] = []
    const seen = new Set([name.toLowerCase()])
    // The iteration also visits the groups that it adds.
    const groups = [top]
    let lookupsCount = 0
    for (const group of groups) {
      const names = membersOf(group).filter((dn) => !seen.has(dn.toLowerCase()))
      for (const dn of names) seen.add(dn.toLowerCase())
      const logins = group.get('memberuid') ?? []
      await this.#readUsers(names.flatMap((dn) => nameFilter(dn) ?? []))
      await this.#readLogins(logins)
      lookupsCount += names.filter((dn) => !this.#byName.has(dn.toLowerCase())).length
      if (lookupsCount > LOOKUPS_COUNT_MAX)
        throw failure(`${name} lists over ${LOOKUPS_COUNT_MAX} entries that are not users below \`base\``)
      const entries = await searchEach(names, async (dn) => this.#byName.get(dn.toLowerCase()) ?? this.#lookUp(dn))
      for (const [at, dn] of names.entries()) {
        const entry = entries[at]
        if (entry && isGroupEntry(entry)) {
          groups.push(entry)
          if (await this.#hidesMembers(dn, entry)) unreadGroups.push(dn)
        } else if (entry && this.#loginsOf(entry).length > 0) users.add(entry)
        else if (entry?.has('objectclass')) missing.add(dn)
        else unreadNames.push(dn)
      }
      for (const login of logins) {
        const user = this.#withLogin(login)
        if (user) users.add(user)
        else missing.add(login)
      }
    }
    const isUserName = this.#userNameTest(users, groups)
    for (const dn of unreadNames)
      if (isUserName(dn)) missing.add(dn)
      else unreadGroups.push(dn)
    return { users: [...users].map((entry) => this.#userOf(entry)), missing: [...missing], unreadGroups }
  }

  /**
   * Returns a test of whether an unreadable entry is a user. A server says nothing about it, so only its name can tell: it
   * starts with the login attribute, or lies beside some of these users and none of these groups.
   */
  #userNameTest(users: Iterable<LdapEntry>, groups: readonly LdapEntry[]): (dn: string) => boolean {
    const parentsOf = (entries: Iterable<LdapEntry>): Set<string> =>
      new Set(Array.from(entries, (entry) => parentOf(nameOf(entry))))
    const userParents = parentsOf(users)
    for (const parent of parentsOf(groups)) userParents.delete(parent)
    const prefix = `${this.#file['login-attribute'].toLowerCase()}=`
    return (dn) => dn.toLowerCase().startsWith(prefix) || userParents.has(parentOf(dn.toLowerCase()))
  }

  get #userAttributes(): string[] {
    const { 'login-attribute': login, 'id-attribute': id } = this.#file
    return ['objectClass', login, ...(id === undefined ? [] : [id])]
  }

  #add(entry: LdapEntry): void {
    // Active Directory's groups have logins too.
    if (isGroupEntry(entry) || this.#byName.has(nameOf(entry))) return
    this.#byName.set(nameOf(entry), entry)
    for (const login of this.#loginsOf(entry)) this.#byLogin.set(login, [...(this.#byLogin.get(login) ?? []), entry])
  }

  /** Reads the users below the base who match any of these filters. */
  async #readUsers(filters: readonly string[]): Promise<void> {
    const { base, 'login-attribute': loginAttribute, 'page-size': pageCount } = this.#file
    const unasked = [...new Set(filters)].filter((filter) => !this.#asked.has(filter))
    const replies = await searchEach(batchesOf(unasked, Math.min(pageCount, BATCH_COUNT_MAX)), (batch) => {
      const filter = `(&(${loginAttribute}=*)(|${batch.join('')}))`
      return this.#search({ base, scope: 'sub', filter, attributes: this.#userAttributes })
    })
    for (const entry of replies.flat()) this.#add(entry)
    for (const filter of unasked) this.#asked.add(filter)
  }

  #readLogins(logins: readonly string[]): Promise<void> {
    return this.#readUsers(logins.map((login) => equalityFilter(this.#file['login-attribute'], login)))
  }

  /**
   * Checks whether the members of a group that looks empty were left out of the reply. A server confirms that an attribute is
   * absent only to those who may search it.
   */
  async #hidesMembers(base: string, group: LdapEntry): Promise<boolean> {
    if (['member', 'uniquemember', 'memberuid'].some((attribute) => group.has(attribute))) return false
    const attributes = MEMBER_ATTRIBUTES.filter(([classes]) => hasClass(group, classes)).map(([, name]) => name)
    if (attributes.length === 0) return false
    const filter = `(&${attributes.map((name) => `(!(${name}=*))`).join('')})`
    return (await this.#search({ base, scope: 'base', filter, attributes: ['objectClass'] })).length === 0
  }

  async #lookUp(base: string): Promise<LdapEntry | undefined> {
    const attributes = [...this.#userAttributes, 'member', 'uniqueMember', 'memberUid']
    return (await this.#search({ base, scope: 'base', filter: '(objectClass=*)', attributes }))[0]
  }

  #loginsOf(entry: LdapEntry): string[] {
    return (entry.get(this.#file['login-attribute'].toLowerCase()) ?? []).map((login) => login.toLowerCase())
  }

  #withLogin(login: string): LdapEntry | undefined {
    const [entry, other] = this.#byLogin.get(login.toLowerCase()) ?? []
    if (other) throw failure(`the login ${login} belongs to both ${nameOf(entry!)} and ${nameOf(other)}`)
    return entry
  }

  #userOf(entry: LdapEntry): LdapUser {
    const logins = this.#loginsOf(entry)
    const idAttribute = this.#file['id-attribute']?.toLowerCase()
    if (idAttribute !== undefined) return { login: logins[0]!, memberIds: entry.get(idAttribute) ?? [] }
    const listed = logins.flatMap((login) => this.#listed.get(login) ?? [])
    for (const [login] of listed) {
      const holder = this.#withLogin(login)
      if (!holder || nameOf(holder) !== nameOf(entry))
        throw failure(`${nameOf(entry)} has the login ${login} from \`users\`, but is not below \`base\``)
    }
    return { login: listed[0]?.[0] ?? logins[0]!, memberIds: listed.map(([, id]) => id) }
  }
}

/** Runs a few searches at a time, and starts no more after a failure. */
async function searchEach<Item, Reply>(
  items: readonly Item[],
  search: (item: Item) => Promise<Reply>,
): Promise<Reply[]> {
  const replies: Reply[] = []
  for (const batch of batchesOf(items, SEARCHES_COUNT_MAX)) replies.push(...(await Promise.all(batch.map(search))))
  return replies
}

function batchesOf<Item>(items: readonly Item[], count: number): Item[][] {
  return [...Map.groupBy(items, (_, at) => Math.floor(at / count)).values()]
}

/** An account may also be its user's private group. */
function isGroupEntry(entry: LdapEntry): boolean {
  return hasClass(entry, /^(posixGroup|group|groupOf\w+)$/i) && !hasClass(entry, /^posixAccount$/i)
}

function hasClass(entry: LdapEntry, pattern: RegExp): boolean {
  return (entry.get('objectclass') ?? []).some((name) => pattern.test(name))
}

/** Returns the names that a group lists. An empty one is a placeholder, since the schema demands a member. */
function membersOf(group: LdapEntry): string[] {
  const unique = (group.get('uniquemember') ?? []).map((name) => name.replace(/#'[01]*'B$/, ''))
  return [...(group.get('member') ?? []), ...unique].filter((name) => name !== '')
}

function nameOf(entry: LdapEntry): string {
  return entry.get('dn')![0]!.toLowerCase()
}

function parentOf(dn: string): string {
  return dn.replace(/^(?:\\.|[^\\,])*,?/s, '')
}

function failure(message: string): RoostError {
  return new RoostError('LDAP_FAILED', oneLine(message))
}
