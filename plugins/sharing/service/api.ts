import type { Context } from 'hono'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { parseExactJson } from '../json/index.ts'
import { BATCH_COUNT_MAX, objectNotFound, PAGE_COUNT_MAX, SPACE_NAME } from '../protocol/index.ts'
import type { ReplyOf, SharedObject, SpaceClient, Write } from '../protocol/index.ts'
import { jsonOf, memberOf, readCall } from './call.ts'
import type { Call, Handlers, Operation } from './routes.ts'
import {
  createSchemas,
  type Json,
  type ObjectList,
  type ObjectView,
  type SpaceList,
  type SpaceView,
} from './schemas.ts'
import { Spaces, type SharingDependencies } from './spaces.ts'
import { Streams } from './streams.ts'

type Target = Pick<Call<'nothing'>, 'space' | 'caller'>

/** Implements the routes for spaces, shared objects and topics. */
export class SharingApi implements Handlers {
  readonly spaces: Spaces
  readonly #parts: SharingDependencies
  readonly #streams: Streams
  readonly #schemas = createSchemas()

  constructor(parts: SharingDependencies) {
    this.#parts = parts
    this.spaces = new Spaces(parts)
    this.#streams = new Streams(this.spaces, parts.draining)
  }

  async handle(name: keyof Handlers, operation: Operation, context: Context<RouteBindings>): Promise<Response> {
    // `Handlers` ties each method to the schema that has validated its input.
    const reply: object = await this[name]((await readCall(context, operation, this.#schemas)) as never)
    return operation.reply === 'event' ? (reply as Response) : context.json(reply)
  }

  listSpaces({ caller }: Call<'nothing'>): Promise<SpaceList> {
    return this.spaces.list(memberOf(caller))
  }

  createSpace({ input: { name, others, force = false }, caller }: Call<'newSpace'>): Promise<SpaceView> {
    if (force && caller.job) throw new RoostError('DENIED', 'a job cannot force the creation of a space')
    return this.spaces.create(name, memberOf(caller), others, force)
  }

  getSpace(call: Target): Promise<SpaceView> {
    return this.#use(call, (client, by) => this.spaces.describe(client, by))
  }

  async configureSpace(call: Call<'settings'>): Promise<SpaceView> {
    await this.#use(call, (client, by) => client.execute({ type: 'configure', by, ...call.input }))
    return this.getSpace(call)
  }

  async removeSpace(call: Call<'removal'>): Promise<Json<'nothing'>> {
    await this.#use(call, (client, by) => client.execute({ type: 'remove', by, isForced: call.input.force === 'true' }))
    return {}
  }

  async listObjects(call: Call<'listing'>): Promise<ObjectList> {
    const { prefix = '', after, limit: count = PAGE_COUNT_MAX } = call.input
    const { revision, objects, isComplete } = await this.#use(call, (client, by) =>
      client.read({ type: 'list', by, prefix, count, ...(after !== undefined && { after }) }),
    )
    return { revision, objects: objects.map(viewOf), ...(!isComplete && { next: objects.at(-1)?.key }) }
  }

  async getObject(call: Call<'nothing'>): Promise<ObjectView> {
    const [object] = (await this.readObjects({ ...call, input: { keys: [call.name] } })).objects
    if (!object) throw objectNotFound(call.space, call.name)
    return object
  }

  async readObjects(call: Call<'keys'>): Promise<ObjectList> {
    const { revision, objects } = await this.#use(call, (client, by) => client.get(by, [...new Set(call.input.keys)]))
    return { revision, objects: objects.map(viewOf) }
  }

  async putObject(call: Call<'put'>): Promise<Json<'version'>> {
    const { revision } = await this.#commit(call, { if: conditionOf(call), put: [{ key: call.name, ...call.input }] })
    return { version: revision }
  }

  async deleteObject(call: Call<'deletion'>): Promise<Json<'revision'>> {
    const { revision, changesCount } = await this.#commit(call, { if: conditionOf(call), delete: [call.name] })
    if (changesCount === 0) throw objectNotFound(call.space, call.name)
    return { revision }
  }

  async transact(call: Call<'transaction'>): Promise<Json<'revision'>> {
    return { revision: (await this.#commit(call, call.input)).revision }
  }

  watchObjects(call: Call<'watch'>): Promise<Response> {
    const { key, prefix = '' } = call.input
    if (key !== undefined && prefix !== '') throw new RoostError('USAGE', 'give a key or a prefix, not both')
    return this.#streams.open(call, key === undefined ? { type: 'prefix', name: prefix } : { type: 'key', name: key })
  }

  async publish(call: Call<'messages'>): Promise<Json<'revision'>> {
    const { job } = call.caller
    const about = { topic: call.name, wallMs: Math.floor(this.#parts.host.runtime.wallMs), ...(job && { job: job.id }) }
    const messages = call.input.messages.map(jsonOf)
    const { revision } = await this.#use(call, (client, by) =>
      client.execute({ type: 'publish', by, messages, ...about }),
    )
    return { revision }
  }

  subscribe(call: Call<'subscription'>): Promise<Response> {
    return this.#streams.open(call, { type: 'topic', name: call.name })
  }

  async register({ space, input, caller: { peer = '' } }: Call<'registryRequest'>): Promise<Json<'registration'>> {
    const { permissions } = this.#parts
    // The name becomes that of a file.
    if (!SPACE_NAME.test(space)) throw new RoostError('USAGE', `${JSON.stringify(space)} is not the name of a group`)
    if (input.type === 'create') {
      // The space checks the policy too, but a refusal there would leave an empty group behind.
      permissions.authorizeCreation(space, input.by, peer)
      if (input.isForced) permissions.requireAdmin(input.by, peer, 'force the creation of a space')
      await this.spaces.requireRoomFor(space)
    }
    return this.spaces.registryOf(space).answer(peer, space, input)
  }

  async waitForChange({ space, input }: Call<'wait'>): Promise<Json<'nothing'>> {
    await this.#parts.replicas.waitForChange({ group: space, member: input.member }, input.revision)
    return {}
  }

  async #commit(call: Target, transaction: Json<'transaction'>): Promise<ReplyOf<'outcome'>> {
    const { if: conditions = [], put = [], delete: deleted = [], renew = [] } = transaction
    const writes = [
      ...put.map(({ key, value, ttlMs }): Write => ({
        type: 'put',
        key,
        json: jsonOf(value),
        ...(ttlMs && { ttlMs }),
      })),
      ...deleted.map((key): Write => ({ type: 'delete', key })),
      ...renew.map((renewal): Write => ({ type: 'renew', ...renewal })),
    ]
    if (writes.length > BATCH_COUNT_MAX)
      throw new RoostError('USAGE', `a transaction can write at most ${BATCH_COUNT_MAX} objects`, { hint: 'split it' })
    const outcome = await this.#use(call, (client, by) => client.execute({ type: 'transact', by, conditions, writes }))
    const failed = outcome.failed.flatMap((index) => conditions[index] ?? [])
    const [first] = failed
    if (!first) return outcome
    const problem = first.version === 0 ? 'already exists' : `does not have version ${first.version}`
    throw new RoostError('VERSION_MISMATCH', `object ${JSON.stringify(first.key)} ${problem}`, {
      data: { keys: failed.map(({ key }) => key) },
    })
  }

  #use<Result>({ space, caller }: Target, run: (client: SpaceClient, by: string) => Promise<Result>): Promise<Result> {
    const by = memberOf(caller)
    return this.spaces.use(space, by, (client) => run(client, by))
  }
}

function conditionOf({ name: key, input: { ifVersion } }: Call<'put'> | Call<'deletion'>): Json<'transaction'>['if'] {
  return ifVersion === undefined ? [] : [{ key, version: ifVersion }]
}

function viewOf({ key, json, ...rest }: SharedObject): ObjectView {
  return { key, value: parseExactJson(json), ...rest }
}
