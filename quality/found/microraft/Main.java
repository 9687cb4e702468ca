// Shows three bugs of MicroRaft with the library alone. It uses the public API, the default RaftConfig
// and one clock for all servers. No server crashes. Version 0.9 shows only the first bug. With Java 17:
//
//     java -cp microraft.jar:slf4j-api.jar Main.java

import io.microraft.MembershipChangeMode;
import io.microraft.Ordered;
import io.microraft.QueryPolicy;
import io.microraft.RaftEndpoint;
import io.microraft.RaftNode;
import io.microraft.executor.RaftNodeExecutor;
import io.microraft.model.message.AppendEntriesRequest;
import io.microraft.model.message.PreVoteRequest;
import io.microraft.model.message.RaftMessage;
import io.microraft.model.message.TriggerLeaderElectionRequest;
import io.microraft.statemachine.StateMachine;
import io.microraft.transport.Transport;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;

public class Main {
    public static void main(String[] args) {
        System.out.println("a write is lost: " + new Main(4, 5).aWriteIsLost());
        System.out.println("a query is stale: " + new Main(3, 3).aQueryIsStale());
        System.out.println("no leader is elected: " + new Main(3, 3).noLeaderIsElected());
    }

    // Four voters commit with two of them, by design. A deposed leader that has an uncommitted fifth
    // voter wins with three of five votes, none of which comes from those two.
    String aWriteIsLost() {
        arrives = letter -> letter.among(1, 5);
        nodes.get(1).changeMembership(new Id(5), MembershipChangeMode.ADD_OR_PROMOTE_TO_FOLLOWER, 0);
        time.pass(3_000);
        // Server 4 votes for server 2, but gets no entries.
        arrives = letter -> letter.among(2, 3, 4) && letter.letsWin(2)
                && !(letter.to == 4 && letter.message instanceof AppendEntriesRequest);
        until(() -> leads(2));
        await(nodes.get(2).replicate("new"));
        arrives = letter -> letter.among(1, 4, 5) && letter.letsWin(1);
        until(() -> leads(1) && nodes.get(1).getTerm().getTerm() > nodes.get(2).getTerm().getTerm());
        time.pass(5_000);
        return verdict(await(read(1)));
    }

    // A query joins the round of heartbeats that is in progress. So a reply that was sent before the
    // query began can confirm it.
    String aQueryIsStale() {
        arrives = letter -> letter.to != 1;
        undelivered.clear();
        read(1);
        time.pass(10);
        Letter lateReply = undelivered.get(0);
        arrives = letter -> letter.among(2, 3) || letter.message instanceof TriggerLeaderElectionRequest;
        nodes.get(1).transferLeadership(new Id(2));
        until(() -> leads(2));
        await(nodes.get(2).replicate("new"));
        var second = read(1);
        time.pass(1);
        nodes.get(1).handle(lateReply.message);
        until(second::isDone);
        return second.isCompletedExceptionally() ? "not seen: the query fails" : verdict(await(second));
    }

    // A follower that finds its leader again keeps its pre-candidate state, which prevents it from
    // starting another pre-vote.
    String noLeaderIsElected() {
        for (int follower : List.of(2, 3)) {
            arrives = letter -> letter.from != follower && letter.to != follower;
            time.pass(15_000);
            arrives = letter -> true;
            time.pass(15_000);
        }
        await(nodes.get(1).replicate("new"));
        arrives = letter -> letter.among(2, 3);
        time.pass(TimeUnit.HOURS.toMillis(1));
        return leads(2) || leads(3) ? "not seen" : "SEEN: two of three voters have no leader after an hour";
    }

    static String verdict(Object value) {
        return value.equals("new") ? "not seen" : "SEEN: a LINEARIZABLE query misses an acknowledged write";
    }

    final Time time = new Time();
    final Map<Integer, RaftNode> nodes = new TreeMap<>();
    final List<Letter> undelivered = new ArrayList<>();
    Predicate<Letter> arrives = letter -> letter.letsWin(1);

    /** Starts a cluster in which server 1 leads and has committed the value "old". */
    Main(int voters, int servers) {
        List<RaftEndpoint> founders = new ArrayList<>();
        for (int id = 1; id <= voters; id++) {
            founders.add(new Id(id));
        }
        for (int id = 1; id <= servers; id++) {
            Server server = new Server();
            nodes.put(id, RaftNode.newBuilder().setGroupId("group").setLocalEndpoint(new Id(id))
                    .setInitialGroupMembers(founders).setExecutor(server).setTransport(server)
                    .setStateMachine(server).setClock(time).setRandom(new Random(id)).build());
            nodes.get(id).start();
        }
        until(() -> leads(1));
        await(nodes.get(1).replicate("old"));
        time.pass(100);
    }

    boolean leads(int id) {
        return new Id(id).equals(nodes.get(id).getTerm().getLeaderEndpoint());
    }

    CompletableFuture<Ordered<Object>> read(int id) {
        return nodes.get(id).query("get", QueryPolicy.LINEARIZABLE, Optional.empty(), Optional.empty());
    }

    Object await(CompletableFuture<Ordered<Object>> future) {
        until(future::isDone);
        return future.join().getResult();
    }

    void until(BooleanSupplier done) {
        for (int millis = 0; !done.getAsBoolean(); millis++) {
            if (millis > TimeUnit.MINUTES.toMillis(2)) {
                throw new AssertionError("a precondition was not met within two minutes");
            }
            time.pass(1);
        }
    }

    record Id(int id) implements RaftEndpoint {
        public Object getId() { return id; }
    }

    record Letter(int from, int to, RaftMessage message) {
        boolean among(Integer... ids) { return List.of(ids).containsAll(List.of(from, to)); }

        /** Whether this message is anything but a pre-vote request from a rival of the candidate. */
        boolean letsWin(int candidate) { return from == candidate || !(message instanceof PreVoteRequest); }
    }

    /** A server's executor and network, and a state machine that holds one value. */
    class Server implements RaftNodeExecutor, Transport, StateMachine {
        Object value = "nothing";

        public void execute(Runnable task) { time.after(0, task); }
        public void submit(Runnable task) { time.after(0, task); }
        public void schedule(Runnable task, long delay, TimeUnit unit) { time.after(unit.toMillis(delay), task); }
        public boolean isReachable(RaftEndpoint endpoint) { return true; }

        public void send(RaftEndpoint to, RaftMessage message) {
            Letter letter = new Letter((int) message.getSender().getId(), (int) to.getId(), message);
            if (arrives.test(letter)) {
                time.after(1, () -> nodes.get(letter.to).handle(message));
            } else {
                undelivered.add(letter);
            }
        }

        public Object runOperation(long index, Object operation) {
            if (!operation.equals("get") && !operation.equals("no-op")) {
                value = operation;
            }
            return value;
        }

        public void takeSnapshot(long index, Consumer<Object> chunks) { chunks.accept(value); }
        public void installSnapshot(long index, List<Object> chunks) { value = chunks.get(0); }
        public Object getNewTermOperation() { return "no-op"; }
    }

    /** A virtual clock with a queue of timers. */
    static class Time extends Clock {
        record Timer(long due, long order, Runnable task) {}

        final PriorityQueue<Timer> timers =
                new PriorityQueue<>(Comparator.comparingLong(Timer::due).thenComparingLong(Timer::order));
        long now = 1_000_000_000;
        long order;

        void after(long millis, Runnable task) { timers.add(new Timer(now + millis, order++, task)); }

        void pass(long millis) {
            long end = now + millis;
            while (!timers.isEmpty() && timers.peek().due <= end) {
                Timer timer = timers.poll();
                now = timer.due;
                timer.task.run();
            }
            now = end;
        }

        public Instant instant() { return Instant.ofEpochMilli(now); }
        public ZoneId getZone() { return ZoneOffset.UTC; }
        public Clock withZone(ZoneId zone) { return this; }
    }
}
