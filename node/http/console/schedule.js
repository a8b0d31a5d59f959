// The tab of a schedule topic.
import {atLeast, column, count, html, loaded, none, note, paged, same, seconds, tile, time, topicLink, unknown, use, word, zone} from './common.js'

const due = (p, isKnown) => p.next_due_ms != null ? time(p.next_due_ms) : isKnown ? none('none') : unknown
const late = ms => seconds(ms / 1000)

export const schedule = ({id, name}) => html`${loaded(use('schedules/' + id), s => html`
  ${note(s.unanswered.length > 0 && `The figures lack these partitions, whose leaders did not answer: ${s.unanswered.join(', ')}.`, 'bad')}
  ${note(s.wait_text && `Delivery waits: ${s.wait_text}.`)}
  <div class="panel tiles apart">${[['Target', s.target ? topicLink(s.target) : unknown], ['Pending', atLeast(count, s.pending, s.pending_at_least)],
    [`Next due, ${zone}`, due(s, s.pending != null)], ['Late', late(s.late_ms)]].map((t, i) => tile(...t, i > 0 && s.unanswered.length > 0))}</div>
  ${paged('Partitions', [column('Partition', '', 'partition'), ['Pending', 'n', p => atLeast(count, p.complete ? p.pending : null, p.pending), 'pending'],
    ['Next due', '', p => due(p, p.complete), 'next_due_ms'], column('Late', 'n', 'late_ms', late), column('Delivered', 'n', 'delivered', count),
    column('Waits because', '', 'wait_text')], s.partitions)}`)}${same('cairn schedule describe ' + word(name))}`
