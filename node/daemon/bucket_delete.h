/* cairnd bucket delete: removes the folder of a cluster that no longer exists. No cluster may do that (I11). */
#ifndef CAIRN_NODE_BUCKET_DELETE_H
#define CAIRN_NODE_BUCKET_DELETE_H

#include "raft/bucket/read/source.h"

#define BUCKET_DELETE_IDLE_HOURS 24

struct bucket_delete_options {
    const char *cluster; /* its whole id */
    long idle_hours;     /* refuse if an object is younger. 0: do not check */
    bool executes;       /* otherwise only show what would be deleted */
    bool forces;         /* do not look for other clusters that may need the folder */
    bool as_json;
};

/* Runs the loop of @source, prints the result, and returns the exit status. */
int bucket_delete_folder(struct source *source, const struct bucket_delete_options *options);

#endif
