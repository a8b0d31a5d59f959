/* Groups the findings of a health check into problems: a cause, and the findings that probably follow from it. The
 * console, "cairn cluster check" and "cairn cluster describe" all present findings in this order. */
#ifndef CAIRN_API_PROBLEMS_H
#define CAIRN_API_PROBLEMS_H

#include "proto/native/console.pb-c.h"

/* Each finding of the merged @survey belongs to exactly one problem, and the worst problem comes first. Free the result
 * with message_free(). NULL: out of memory. */
Cairn__Native__ProblemList *problems_find(const Cairn__Native__SurveyResponse *survey);

#endif
