// The cluster configs.
import {actions, change, configValue, editActions, field, get, html, listPage, many, none, note, post, sentences, textOf, use, word} from './common.js'
import {openLetters} from './dead.js'
import {needsOnCluster} from './rights.js'
import {amount} from './topic.js'

const LOSSES_SHOWN = 5

async function effect(loss) {
  const deleted = loss.deletes ? `. ${await amount(encodeURIComponent(loss.topic), loss)}` : ''
  return [loss.topic ? `Topic ${loss.topic}` : 'Cluster', loss.text ? `This change ${loss.text}${deleted}` : `May lose records: ${loss.unknown}`]
}

// A name with * is a pattern, in which the user fills in a group, a listener or a node.
const edit = (c, resets) => change({
  title: `Edit ${c.name}`,
  verb: 'Save',
  values: {name: c.name, value: c.source === 'cluster' && !resets ? c.value : ''},
  fields: v => [c.name.includes('*') && field('Config, with a name in place of *', 'name', v.name),
    field('Value', 'value', v.value, html`placeholder="default"`), html`<p class="whole soft">${c.help}</p>`],
  async preview({name = c.name, value}) {
    const changes = {[name]: value}, now = (await get('configs')).find(other => other.name === name)
    if (value === (now?.source === 'cluster' ? now.value : '')) return {}
    const {losses, warnings} = await post('configs', {changes, validate_only: true})
    const effects = await Promise.all(losses.slice(0, LOSSES_SHOWN).map(effect))
    const letters = await Promise.all(losses.slice(0, LOSSES_SHOWN).map(loss => loss.deletes && openLetters(loss.topic)))
    return {
      identity: JSON.stringify([now?.effective, losses.map(loss => loss.topic)]),
      facts: [[name, `${now?.effective || 'none'} → ${value || 'default'}`], ...effects, ...letters,
        ...losses.length > LOSSES_SHOWN ? [['Also affected', many(losses.length - LOSSES_SHOWN, 'more topic')]] : []],
      warning: sentences(warnings),
      confirm: losses.length > 0 && name,
      command: 'cairn config alter ' + word(`${name}=${value}`) + (losses.length > 0 ? ' --yes' : ''),
      run: () => post('configs', {changes, confirmed: losses.length > 0}).then(() => `Changed ${name}.`),
    }
  },
})

// Where no single value applies by default, the help says what does.
const inEffect = c => c.effective ? configValue(c.name, c.effective) : none(/Unset: (.*)\.$/.exec(c.help)?.[1] ?? 'none')

export function configs() {
  const answer = use('configs', 5000), isSet = c => c.source === 'cluster'
  const all = answer.data?.map(c => ({...c, name: textOf(c, 'name'), value: textOf(c, 'value'), effective: textOf(c, 'effective')}))
    .sort((a, b) => isSet(b) - isSet(a))
  const isStale = use('status').data?.metadata_leader === 0
  return [note(isStale && 'No metadata quorum. These values may be stale, and changes will fail.', 'bad'), listPage('cluster config', answer, all, ['Name', c => c.name], '', [
    ['Config', 'mono', c => c.name, 'name'],
    ['Value', 'mono', inEffect],
    ['Source', '', c => isSet(c) ? c.source : none(c.source), 'source'],
    ['Description', 'rest', c => none(c.help)],
    actions(c => editActions(c.name, isSet(c), resets => needsOnCluster('alter-configs', () => edit(c, resets)))),
  ], 'config describe')]
}
