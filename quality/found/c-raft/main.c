/*
 * Shows five bugs of Canonical's C library `raft` 0.15 with the library alone. On Debian 12 it is in libraft-dev:
 *
 *     gcc -std=c11 main.c -lraft && ./a.out
 *
 * The library leaves disk, network and clock to its user, who passes it a function for each operation. Here they are in
 * memory, and each bug is a list of steps: which messages arrive, which writes end, on which server time passes. The
 * bugs are at the end of this file, after those functions and the steps. Commands are letters. When the leader applies
 * a command, its client is told that it is committed.
 */
#include <assert.h>
#include <raft.h>
#include <string.h>

enum { MAX_SERVERS = 3, MAX_ENTRIES = 20, MAX_MESSAGES = 1000 };

struct server {
    struct raft raft;
    struct raft_io io;
    struct raft_fsm state_machine;
    raft_io_tick_cb tick;
    raft_io_recv_cb receive;
    raft_time now;
    char applied[MAX_ENTRIES];
    struct write {
        struct raft_io_append *request;
        struct raft_entry *entries;
        unsigned n_entries;
        raft_io_append_cb done;
    } writes[MAX_ENTRIES]; /* that have not ended */
    unsigned n_writes;
    struct {
        raft_term term;
        raft_id vote;
        struct raft_entry log[MAX_ENTRIES];
        size_t n_entries;
    } disk; /* which survives a crash */
};

static struct server servers[MAX_SERVERS + 1]; /* by id, from 1 */
static char *const ADDRESSES[] = {"", "1", "2", "3"};
static struct message { raft_id from, to; struct raft_message content; } messages[MAX_MESSAGES];
static size_t n_messages;

/* The library frees the entries that it is given, so it gets copies. */
static struct raft_entry *copy(const struct raft_entry *entries, size_t n)
{
    struct raft_entry *copies = raft_calloc(n, sizeof *copies);
    for (size_t i = 0; i < n; i++) {
        copies[i] = entries[i];
        copies[i].batch = copies[i].buf.base = raft_malloc(entries[i].buf.len);
        memcpy(copies[i].batch, entries[i].buf.base, entries[i].buf.len);
    }
    return copies;
}

/* ---- The operations that the library leaves to its user ---- */

static struct server *of(struct raft_io *io) { return io->impl; }
static raft_time now(struct raft_io *io) { return of(io)->now; }
static int lowest(struct raft_io *io, int min, int max) { (void)io, (void)max; return min; }
static int init(struct raft_io *io, raft_id id, const char *address) { (void)io, (void)id, (void)address; return 0; }
static int set_vote(struct raft_io *io, raft_id vote) { of(io)->disk.vote = vote; return 0; }
static int set_term(struct raft_io *io, raft_term term) { of(io)->disk.term = term; return set_vote(io, 0); }
static int cut_log(struct raft_io *io, raft_index index) { of(io)->disk.n_entries = index - 1; return 0; }

static int begin(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb tick, raft_io_recv_cb receive)
{
    (void)tick_ms;
    of(io)->tick = tick;
    of(io)->receive = receive;
    return 0;
}

static int load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot,
                raft_index *first_index, struct raft_entry **entries, size_t *n_entries)
{
    *term = of(io)->disk.term;
    *vote = of(io)->disk.vote;
    *snapshot = NULL;
    *first_index = 1;
    *n_entries = of(io)->disk.n_entries;
    *entries = copy(of(io)->disk.log, *n_entries);
    return 0;
}

static int append(struct raft_io *io, struct raft_io_append *request, const struct raft_entry *entries, unsigned n,
                  raft_io_append_cb done)
{
    of(io)->writes[of(io)->n_writes++] = (struct write){request, copy(entries, n), n, done};
    return 0;
}

static int send(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
                raft_io_send_cb done)
{
    (void)request, (void)done; /* Until `done` is called, the library keeps what the message points to. */
    assert(n_messages < MAX_MESSAGES && "this version does not have the bug");
    messages[n_messages++] = (struct message){of(io)->raft.id, message->server_id, *message};
    return 0;
}

static int apply(struct raft_fsm *state_machine, const struct raft_buffer *command, void **result)
{
    struct server *server = state_machine->data;
    strncat(server->applied, command->base, 1);
    *result = NULL;
    return 0;
}

/* ---- The steps ---- */

/* Starts a server for the first time, or after a crash. */
static void start(raft_id id)
{
    struct server *server = &servers[id];
    server->io = (struct raft_io){.version = 1, .impl = server, .init = init, .start = begin, .load = load,
        .set_term = set_term, .set_vote = set_vote, .append = append, .truncate = cut_log, .send = send,
        .time = now, .random = lowest};
    server->state_machine = (struct raft_fsm){.version = 1, .data = server, .apply = apply};
    server->n_writes = 0;
    server->applied[0] = '\0';
    raft_init(&server->raft, &server->io, &server->state_machine, id, ADDRESSES[id]);
    raft_start(&server->raft);
}

/* Starts a new cluster. As after raft_bootstrap, the first entry of each voter lists the voters. */
static void start_voters(raft_id n)
{
    struct raft_configuration voters;
    raft_configuration_init(&voters);
    for (raft_id id = 1; id <= n; id++) raft_configuration_add(&voters, id, ADDRESSES[id], RAFT_VOTER);
    memset(servers, 0, sizeof servers);
    n_messages = 0;
    for (raft_id id = 1; id <= n; id++) {
        servers[id].disk.log[0] = (struct raft_entry){.term = 1, .type = RAFT_CHANGE};
        raft_configuration_encode(&voters, &servers[id].disk.log[0].buf);
        servers[id].disk.term = servers[id].disk.n_entries = 1;
        start(id);
    }
}

/* All messages that are under way from one server to another arrive, in order. */
static void deliver(raft_id from, raft_id to)
{
    for (size_t i = 0; i < n_messages; i++) {
        struct raft_message message = messages[i].content;
        if (messages[i].from != from || messages[i].to != to) continue;
        messages[i].to = 0; /* It is no longer under way. */
        message.server_id = from;
        message.server_address = ADDRESSES[from];
        if (message.type == RAFT_IO_APPEND_ENTRIES)
            message.append_entries.entries = copy(message.append_entries.entries, message.append_entries.n_entries);
        servers[to].receive(&servers[to].io, &message);
    }
}

static void lose_messages(void) { n_messages = 0; }

/* All writes of a server end. */
static void finish_writes(raft_id id)
{
    struct server *server = &servers[id];
    for (unsigned i = 0; i < server->n_writes; i++) {
        const struct write *write = &server->writes[i];
        for (unsigned j = 0; j < write->n_entries; j++) server->disk.log[server->disk.n_entries++] = write->entries[j];
        write->done(write->request, 0);
    }
    server->n_writes = 0;
}

/* Time passes on one server. */
static void wait(raft_id id, raft_time ms)
{
    servers[id].now += ms;
    servers[id].tick(&servers[id].io);
}

/* A server campaigns until it leads, with the vote of another. */
static void elect(raft_id candidate, raft_id voter)
{
    do {
        wait(candidate, 2000);
        deliver(candidate, voter);
        deliver(voter, candidate);
    } while (raft_state(&servers[candidate].raft) != RAFT_LEADER);
}

/* A client sends a command to the leader. */
static void propose(raft_id leader, char command)
{
    struct raft_buffer buffer = {raft_malloc(1), 1};
    *(char *)buffer.base = command;
    raft_apply(&servers[leader].raft, raft_calloc(1, sizeof(struct raft_apply)), &buffer, 1, NULL);
}

/* The leader sends entries to a follower until `applier`, one of the two, has applied this command. */
static void replicate(raft_id leader, raft_id follower, raft_id applier, char command)
{
    while (strchr(servers[applier].applied, command) == NULL) {
        finish_writes(leader);
        wait(leader, 100);
        deliver(leader, follower);
        finish_writes(follower);
        deliver(follower, leader);
    }
}

/* Prints what two servers have applied. They should agree, also if one of them has crashed. */
static void show(const char *bug, raft_id one, raft_id other)
{
    printf("%s: server %llu has applied %s, and server %llu %s\n", bug, one, servers[one].applied, other,
           servers[other].applied);
}

/* ---- The bugs ---- */

/*
 * A follower answers a heartbeat with the index of its last entry, even if the leader has another entry there. The
 * leader takes this for an acknowledgement of its own entry, and commits it though no other server has it.
 * Raft: matchIndex is the highest entry that is known to be on the follower (paper, Figure 2).
 */
static void an_entry_counts_where_another_one_is(void)
{
    start_voters(3);
    elect(1, 2);
    propose(1, 'A');
    finish_writes(1);
    lose_messages(); /* Only server 1 has A. */
    elect(3, 2);
    deliver(3, 1); /* the first heartbeat; its answer takes long */
    propose(3, 'B');
    finish_writes(3); /* Only server 3 has B. */
    deliver(1, 3);
    lose_messages(); /* Server 3 crashes. */
    elect(1, 2);
    propose(1, 'C');
    replicate(1, 2, 1, 'C');
    show("a leader counts an entry where a follower has another one", 3, 1);
}

/*
 * A leader commits an entry of an earlier term as soon as a majority has it. Another server can still win the next
 * election without this entry, and replaces it.
 * Raft: a leader counts only entries of its own term (paper, §5.4.2 and Figure 8).
 */
static void an_entry_of_an_earlier_term_is_committed(void)
{
    start_voters(3);
    elect(1, 2);
    propose(1, 'A');
    finish_writes(1);
    lose_messages(); /* Only server 1 has A, of term 2. */
    elect(3, 2);
    propose(3, 'B');
    finish_writes(3);
    lose_messages(); /* Only server 3 has B, of term 3. */
    elect(1, 2);
    replicate(1, 2, 1, 'A');
    wait(2, 2000);
    lose_messages(); /* Server 1 crashes, and server 2 no longer follows it. */
    elect(3, 2);
    propose(3, 'C');
    replicate(3, 2, 3, 'C');
    show("a leader commits an entry of an earlier term by counting", 1, 3);
}

/*
 * The only voter of a cluster leads again after a crash without a new term. It may have sent the stand-by an entry that
 * was not yet on its own disk, and gives the next one the same index and term. The stand-by keeps the old one for good.
 * Raft: each election begins a new term (§5.2), so an index and a term identify an entry (§5.3, Log Matching).
 */
static void two_entries_have_one_index_and_term(void)
{
    struct raft_change adding = {0}, assigning = {0};
    start_voters(1);
    start(2);
    raft_add(&servers[1].raft, &adding, 2, ADDRESSES[2], NULL);
    finish_writes(1);
    raft_assign(&servers[1].raft, &assigning, 2, RAFT_STANDBY, NULL);
    propose(1, 'A');
    replicate(1, 2, 2, 'A');
    propose(1, 'B');
    deliver(1, 2);
    finish_writes(2);
    lose_messages();
    start(1); /* after a crash: only server 2 has B on its disk */
    propose(1, 'C');
    propose(1, 'D');
    replicate(1, 2, 2, 'D');
    show("a lone voter gives two entries one index and term", 1, 2);
}

/*
 * A server that refuses a pre-vote replies with the term of the request instead of its own. So a server with the better
 * log never learns of a later term. The other server refuses it for its term, and is refused for its log.
 * Raft: a reply carries the current term, for the candidate to update itself (paper, Figure 2).
 */
static void two_servers_refuse_each_others_pre_votes(void)
{
    enum { ROUNDS = 100 };
    start_voters(3);
    elect(1, 2);
    propose(1, 'A');
    finish_writes(1); /* Only server 1 has A. */
    wait(2, 2000);
    wait(2, 2000); /* Server 2 is two terms ahead. */
    lose_messages();
    for (raft_id id = 1; id <= 2; id++) { /* Both restart, and server 3 stays down. */
        start(id);
        raft_set_pre_vote(&servers[id].raft, true);
    }
    bool has_leader = false;
    for (int round = 0; round < ROUNDS; round++) {
        raft_id candidate = 1 + round % 2, voter = 3 - candidate;
        wait(candidate, 2000);
        for (int phase = 0; phase < 2; phase++) {
            deliver(candidate, voter);
            deliver(voter, candidate);
        }
        has_leader |= raft_state(&servers[candidate].raft) == RAFT_LEADER;
    }
    printf("two servers refuse each other's pre-votes: %s in %d rounds\n", has_leader ? "a leader" : "no leader", ROUNDS);
}

/*
 * While its leadership transfer is in progress, a former leader votes for the target even if it has already voted.
 * Raft: a server votes for at most one candidate in a term (paper, §5.2).
 */
static void a_former_leader_votes_twice(void)
{
    struct raft_transfer transfer = {0};
    start_voters(3);
    elect(1, 2);
    deliver(1, 3);
    raft_transfer(&servers[1].raft, &transfer, 2, NULL);
    wait(2, 2000);
    wait(3, 2000);
    lose_messages();
    wait(1, 200);
    deliver(1, 3);
    deliver(3, 1); /* The reply to a heartbeat deposes server 1. */
    lose_messages();
    elect(3, 1);
    elect(2, 1);
    printf("a former leader votes twice: server 3 leads term %llu, and server 2 term %llu\n", servers[3].disk.term,
           servers[2].disk.term);
}

int main(void)
{
    an_entry_counts_where_another_one_is();
    an_entry_of_an_earlier_term_is_committed();
    two_entries_have_one_index_and_term();
    two_servers_refuse_each_others_pre_votes();
    a_former_leader_votes_twice();
}
