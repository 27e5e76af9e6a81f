import { checkPrefixes, checkTokens } from '../checks.ts'
import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import { insist } from '../patience.ts'
import type { Context, Workload } from '../workload.ts'

const LIST = '/shared/spaces/lab/objects/list'

/** Everyone adds unique tokens to one shared object by compare-and-swap, so its final value orders all writes. */
export async function objects({ grid, history }: Context): Promise<Workload> {
  const { admin, members } = grid
  await members[1]!.roost('space', 'create', 'lab', '--others', 'write')
  await insist(() => admin.call('PUT', LIST, { value: [] }))
  const readFinal = async (member: Member): Promise<string[]> => (await insist(() => member.call('GET', LIST))).value

  async function swap(member: Member, token: string): Promise<boolean> {
    let ifVersion = 0
    const { result } = await history.record<string[]>(member, { kind: 'object.read', key: 'list' }, async () => {
      const { value, version } = await member.call('GET', LIST)
      ifVersion = version
      return value
    })
    if (!result) return false
    const write = await history.record(member, { kind: 'object.swap', key: token }, async () => {
      await member.call('PUT', LIST, { value: [...result, token], ifVersion })
    })
    return isOk(write)
  }

  return {
    clients: members.map((member) => ({
      member,
      pauseMs: 2_000,
      step: (turn) => swap(member, `${member.name}.${turn}`),
    })),
    async *check() {
      for (const member of members)
        await history.record(member, { kind: 'object.read', key: 'list' }, () => readFinal(member))
      const final = await readFinal(admin)
      yield* checkTokens(history.all('object.swap'), final)
      yield* checkPrefixes(history.all('object.swap'), history.all('object.read'), final)
    },
    plant: () => admin.call('PUT', LIST, { value: [] }),
  }
}
