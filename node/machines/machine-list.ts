import type { Caller } from '../../overlay/contract/index.ts'
import { attributeOf, availabilityOf, isOwner, knownAttribute, releaseOf, resolveNode } from '../../overlay/index.ts'
import type { MachineDetail, MachineListing, MachineRow, QueryVocabulary } from '../api/index.ts'
import { selectMachines } from './query.ts'
import { Survey, type SurveyDependencies, type SurveyedMachine } from './survey.ts'
import { vocabularyOf } from './vocabulary.ts'

/** Keeps a row small. A single machine is returned with all its attributes. */
const ROW_LABELS_COUNT_MAX = 8

/** Lists the grid's machines. Queries run on a shared survey, so typing one sends nothing to other nodes. */
export class MachineList {
  readonly #parts: SurveyDependencies
  readonly #survey: Survey

  constructor(parts: SurveyDependencies) {
    this.#parts = parts
    this.#survey = new Survey(parts)
  }

  async search(text: string): Promise<MachineListing> {
    const { machines: all, isComplete } = await this.#survey.read()
    const { machines, explanation } = await selectMachines(text, all, this.#parts.runtime)
    return {
      machines: machines.map((machine) => this.#rowOf(machine)),
      totalCount: all.length,
      isComplete,
      explanation,
    }
  }

  async get(nameOrId: string, caller: Caller): Promise<MachineDetail> {
    const { machines } = await this.#survey.read()
    const machine = await this.#survey.refresh(resolveNode(nameOrId, machines))
    const row = this.#rowOf(machine, Infinity)
    return {
      ...row,
      attributes: machine.attributes as MachineDetail['attributes'],
      cordon: this.#parts.roster.view.cordons.get(row.id),
      refusal: this.#refusal(row, caller),
    }
  }

  async vocabulary(): Promise<QueryVocabulary> {
    const { machines, isComplete } = await this.#survey.read()
    return { ...vocabularyOf(machines.map(({ attributes }) => attributes)), isComplete }
  }

  /** Predicts why a change would fail. The machine itself decides. */
  #refusal({ id, state, owner }: MachineRow, caller: Caller): string | undefined {
    const { runtime, roster } = this.#parts
    if (id === runtime.self && isOwner(caller)) return undefined
    if (owner === undefined) return 'No member owns this machine, so it can be changed only on the machine itself.'
    if (!caller.member || !roster.view.isOwnMachine(caller.member.id, id))
      return owner === caller.member?.name
        ? `This machine belongs to another member who is also called ${owner}. If that is you, log in on it with a ticket from \`roost invite --self\`.`
        : `Only its owner, ${owner}, can change this machine.`
    return state === 'dead' || state === 'left' ? 'This machine must be up before you can change it.' : undefined
  }

  #rowOf({ attributes, ...machine }: SurveyedMachine, labelsCountMax = ROW_LABELS_COUNT_MAX): MachineRow {
    const { view } = this.#parts.roster
    const number = (name: string): number | undefined => {
      const value = attributeOf(attributes, name)
      return typeof value === 'number' ? value : undefined
    }
    const owner = [...(view.nodes.get(machine.id)?.owners ?? [])].find((id) => id && view.isOwnMachine(id, machine.id))
    const dynamic = [attributes['Dynamic']].flat().map((name) => String(name).toLowerCase())
    const labels = Object.entries(attributes).filter(
      ([name]) => !knownAttribute(name) && !dynamic.includes(name.toLowerCase()),
    )
    return {
      ...machine,
      availability: availabilityOf({ attributes }),
      owner: owner && view.members.get(owner)?.name,
      version: releaseOf(attributes),
      site: attributeOf(attributes, 'Site')?.toString(),
      maintenance: attributeOf(attributes, 'Maintenance')?.toString(),
      cores: number('JobCores') ?? number('Cores') ?? 0,
      memoryBytes: number('JobMemory') ?? number('Memory') ?? 0,
      gpus: number('Gpus') ?? 0,
      freeCores: number('FreeCores'),
      freeMemoryBytes: number('FreeMemory'),
      freeGpus: number('FreeGpus'),
      load: number('Load'),
      unitsCount: number('RunningJobs'),
      labels: Object.fromEntries(labels.slice(0, labelsCountMax)) as MachineRow['labels'],
    }
  }
}
