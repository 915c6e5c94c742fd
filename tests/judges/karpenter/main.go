// Command oracle asks Karpenter's own provisioner what it would do for the pending pods of a case.
//
// It reads one JSON case per line on stdin and writes one JSON verdict per line on stdout. A case is
// {"id", "objects": [...], "instanceTypes": [...], "args": ["--preference-policy=Ignore"], "now": "..."}:
// objects as kubectl prints them, instance types as InstanceType has them, args as Karpenter's own flags.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"go.uber.org/multierr"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/log"

	karpv1 "sigs.k8s.io/karpenter/pkg/apis/v1"
	"sigs.k8s.io/karpenter/pkg/cloudprovider"
	"sigs.k8s.io/karpenter/pkg/controllers/dynamicresources/deviceallocation"
	"sigs.k8s.io/karpenter/pkg/controllers/provisioning"
	scheduler "sigs.k8s.io/karpenter/pkg/controllers/provisioning/scheduling"
	"sigs.k8s.io/karpenter/pkg/controllers/state"
	"sigs.k8s.io/karpenter/pkg/operator/injection"
	"sigs.k8s.io/karpenter/pkg/operator/options"
	"sigs.k8s.io/karpenter/pkg/scheduling"
	"sigs.k8s.io/karpenter/pkg/state/virtualpods"
	nodepoolutils "sigs.k8s.io/karpenter/pkg/utils/nodepool"
	podutils "sigs.k8s.io/karpenter/pkg/utils/pod"
)

// Case is one line of input.
type Case struct {
	ID            string            `json:"id"`
	Objects       []json.RawMessage `json:"objects"`
	InstanceTypes []InstanceType    `json:"instanceTypes"`
	Args          []string          `json:"args,omitempty"`
	Now           string            `json:"now,omitempty"`
	Runs          int               `json:"runs,omitempty"`
}

// Verdict is one line of output. Outcomes holds every different result that was seen in Runs runs over the same
// state: Karpenter walks Go maps, so equally good choices (a zone, say) fall differently from run to run.
type Verdict struct {
	ID            string            `json:"id"`
	Error         string            `json:"error,omitempty"`
	NotSynced     bool              `json:"notSynced,omitempty"`
	NodePools     []string          `json:"nodePools,omitempty"`
	Skipped       map[string]string `json:"skippedNodePools,omitempty"`
	NotConsidered []string          `json:"notConsidered,omitempty"`
	Rejected      map[string]string `json:"rejected,omitempty"`
	Runs          int               `json:"runs,omitempty"`
	Outcomes      []Outcome         `json:"outcomes,omitempty"`
}

// Outcome is one result of the provisioner.
type Outcome struct {
	Seen     int                  `json:"seen"`
	Existing map[string][]string  `json:"existing,omitempty"`
	New      []NewNode            `json:"new,omitempty"`
	Errors   map[string]*PodError `json:"errors,omitempty"`
	Relaxed  map[string]Relaxed   `json:"relaxed,omitempty"`
}

// NewNode is a NodeClaim that the provisioner would create.
type NewNode struct {
	NodePool         string              `json:"nodePool"`
	Pods             []string            `json:"pods"`
	InstanceTypes    []string            `json:"instanceTypes"`
	Price            float64             `json:"price"`
	Requirements     map[string][]string `json:"requirements"`
	Requests         map[string]string   `json:"requests"`
	MinValuesRelaxed bool                `json:"minValuesRelaxed,omitempty"`
}

// PodError is why a pod got no node. Text is the whole message as the FailedScheduling event has it after
// "Failed to schedule pod, "; NodePools takes it apart, one entry for each NodePool tried, in order.
type PodError struct {
	Text      string      `json:"text"`
	Kind      string      `json:"kind,omitempty"`
	NodePools []PoolError `json:"nodePools,omitempty"`
}

// PoolError is what one NodePool answered.
type PoolError struct {
	NodePool string          `json:"nodePool"`
	Kind     string          `json:"kind"`
	Texts    []string        `json:"texts"`
	Filter   map[string]bool `json:"filter,omitempty"`
}

// Relaxed counts the preferences that were given up before the pod fitted.
type Relaxed struct {
	RequiredNodeAffinity     int  `json:"requiredNodeAffinity,omitempty"`
	PreferredPodAffinity     int  `json:"preferredPodAffinity,omitempty"`
	PreferredPodAntiAffinity int  `json:"preferredPodAntiAffinity,omitempty"`
	PreferredNodeAffinity    int  `json:"preferredNodeAffinity,omitempty"`
	ScheduleAnyway           int  `json:"scheduleAnyway,omitempty"`
	PreferNoSchedule         bool `json:"preferNoSchedule,omitempty"`
}

func main() {
	registerProviders()
	in := bufio.NewReaderSize(os.Stdin, 1<<20)
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	for {
		line, err := in.ReadBytes('\n')
		if len(strings.TrimSpace(string(line))) > 0 {
			var c Case
			v := Verdict{}
			if e := json.Unmarshal(line, &c); e != nil {
				v.Error = "bad case: " + e.Error()
			} else {
				v = judge(c)
			}
			enc := json.NewEncoder(out)
			enc.SetEscapeHTML(false)
			_ = enc.Encode(v)
			out.Flush()
		}
		if err != nil {
			return
		}
	}
}

var clusterScoped = map[string]bool{"PersistentVolume": true, "StorageClass": true, "Node": true, "CSINode": true, "NodePool": true, "NodeClaim": true, "Namespace": true}

func key(o client.Object) string { return o.GetNamespace() + "/" + o.GetName() }

// load decodes the objects and gives them what an API server would have: an identity, and a finalizer where
// something is being deleted, without which the fake client refuses it. Kinds it does not know are left out.
func load(raws []json.RawMessage) ([]client.Object, error) {
	var objs []client.Object
	for i, raw := range raws {
		o, _, err := scheme.Codecs.UniversalDeserializer().Decode(raw, nil, nil)
		if err != nil {
			if strings.Contains(err.Error(), "no kind") {
				continue
			}
			return nil, fmt.Errorf("object %d: %w", i, err)
		}
		obj, ok := o.(client.Object)
		if !ok {
			return nil, fmt.Errorf("object %d is no single object", i)
		}
		if obj.GetUID() == "" {
			obj.SetUID(types.UID(key(obj)))
		}
		if obj.GetDeletionTimestamp() != nil && len(obj.GetFinalizers()) == 0 {
			obj.SetFinalizers([]string{"oracle/held"})
		}
		obj.SetResourceVersion("")
		objs = append(objs, obj)
	}
	return objs, nil
}

// newClient serves the objects as the cache does from which a running Karpenter reads: it ignores the namespace where the
// kind has none, and names the kind, not the resource, when there is nothing.
func newClient(objs []client.Object) client.Client {
	get := func(ctx context.Context, c client.WithWatch, k client.ObjectKey, o client.Object, opts ...client.GetOption) error {
		gvk, err := apiutil.GVKForObject(o, scheme.Scheme)
		if err != nil {
			return err
		}
		if clusterScoped[gvk.Kind] {
			k.Namespace = ""
		}
		if err = c.Get(ctx, k, o, opts...); apierrors.IsNotFound(err) {
			err = apierrors.NewNotFound(schema.GroupResource{Group: gvk.Group, Resource: gvk.Kind}, k.Name)
		}
		return err
	}
	return fake.NewClientBuilder().WithScheme(scheme.Scheme).WithObjects(objs...).WithInterceptorFuncs(interceptor.Funcs{Get: get}).
		WithIndex(&corev1.Pod{}, "spec.nodeName", func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }).
		WithIndex(&corev1.Node{}, "spec.providerID", func(o client.Object) []string { return []string{o.(*corev1.Node).Spec.ProviderID} }).
		WithIndex(&karpv1.NodeClaim{}, "status.providerID", func(o client.Object) []string { return []string{o.(*karpv1.NodeClaim).Status.ProviderID} }).
		Build()
}

func judge(c Case) (v Verdict) {
	v.ID = c.ID
	defer func() {
		if r := recover(); r != nil {
			v.Outcomes, v.Error = nil, fmt.Sprintf("panic: %v", r)
		}
	}()
	opts := &options.Options{}
	fs := &options.FlagSet{FlagSet: flag.NewFlagSet("karpenter", flag.ContinueOnError)}
	opts.AddFlags(fs)
	if err := opts.Parse(fs, c.Args...); err != nil {
		v.Error = "args: " + err.Error()
		return v
	}
	now := time.Date(2026, 3, 5, 0, 0, 0, 0, time.UTC)
	if c.Now != "" {
		t, err := time.Parse(time.RFC3339, c.Now)
		if err != nil {
			v.Error = "now: " + err.Error()
			return v
		}
		now = t
	}
	objs, err := load(c.Objects)
	if err != nil {
		v.Error = err.Error()
		return v
	}
	api := newClient(objs)

	seen := map[string]*Outcome{}
	for more(seen, v.Runs, c.Runs) {
		// Only the API server is kept: the scheduler writes to its copies of pods, nodes and instance types.
		r := &run{client: api, journal: &journal{}, clock: clocktesting.NewFakeClock(now)}
		ctx := injection.WithControllerName(opts.ToContext(context.Background()), "provisioner")
		ctx = log.IntoContext(ctx, logr.New(r.journal))
		if err := r.prepare(ctx, objs, c.InstanceTypes); err != nil {
			v.Error = err.Error()
			return v
		}
		out, err := r.solve(ctx)
		if err != nil {
			v.Error = err.Error()
			return v
		}
		if v.Runs == 0 {
			v.NotSynced = !r.synced
			v.NodePools, v.Skipped, v.Rejected, v.NotConsidered = r.order, r.skipped, r.rejected, r.notConsidered()
		}
		v.Runs++
		merge(seen, out)
	}
	for _, o := range seen {
		v.Outcomes = append(v.Outcomes, *o)
	}
	sort.Slice(v.Outcomes, func(i, j int) bool { return identity(&v.Outcomes[i]) < identity(&v.Outcomes[j]) })
	return v
}

// more tells whether another run is worth it. A case that always ends alike needs few; one that does not is run until
// every outcome has been seen several times, so that it is unlikely that there is yet another.
func more(seen map[string]*Outcome, done, wanted int) bool {
	if wanted > 0 {
		return done < wanted
	}
	if done < 40 || len(seen) > 1 && done < 200 {
		return true
	}
	rare := 0
	for _, o := range seen {
		if o.Seen < 3 {
			rare++
		}
	}
	return rare > 0 && done < 600 && len(seen) <= 24
}

// merge counts an outcome, or keeps it if it is new. Two outcomes that differ in nothing but the random order or the
// random spelling hint inside a message count as one, which keeps the first text in alphabetical order.
func merge(seen map[string]*Outcome, out *Outcome) {
	id := identity(out)
	old, ok := seen[id]
	if !ok {
		out.Seen = 1
		seen[id] = out
		return
	}
	old.Seen++
	for p, e := range out.Errors {
		if e.Text < old.Errors[p].Text {
			old.Errors[p] = e
		}
	}
}

func identity(o *Outcome) string {
	masked := *o
	masked.Seen = 0
	masked.Errors = map[string]*PodError{}
	for p, e := range o.Errors {
		m := *e
		m.Text = mask(e.Text)
		m.NodePools = nil
		for _, np := range e.NodePools {
			np.Texts = maskAll(np.Texts)
			m.NodePools = append(m.NodePools, np)
		}
		masked.Errors[p] = &m
	}
	b, _ := json.Marshal(masked)
	return string(b)
}

// run is one provisioning pass over one copy of the state.
type run struct {
	journal *journal
	clock   *clocktesting.FakeClock

	client      client.Client
	cluster     *state.Cluster
	provisioner *provisioning.Provisioner
	events      recorder
	types       map[string]*cloudprovider.InstanceType

	synced    bool
	base      int // number of the last placeholder host name before this pass
	order     []string
	nodePools map[string]*karpv1.NodePool
	pods      map[string]*corev1.Pod
	skipped   map[string]string
	rejected  map[string]string
}

func (r *run) prepare(ctx context.Context, objs []client.Object, its []InstanceType) error {
	provider := &provider{types: its}
	if err := provider.check(); err != nil {
		return err
	}
	r.cluster = state.NewCluster(r.clock, r.client, provider)
	r.nodePools, r.pods = map[string]*karpv1.NodePool{}, map[string]*corev1.Pod{}

	// What Karpenter's informers do, in the order in which a restarted controller settles.
	for _, o := range objs {
		if nc, ok := o.(*karpv1.NodeClaim); ok {
			r.cluster.UpdateNodeClaim(nc.DeepCopy())
		}
	}
	for _, o := range objs {
		if n, ok := o.(*corev1.Node); ok {
			if err := r.cluster.UpdateNode(ctx, n.DeepCopy()); err != nil {
				return fmt.Errorf("node %s: %w", n.Name, err)
			}
		}
	}
	for _, o := range objs {
		switch x := o.(type) {
		case *corev1.Pod:
			r.pods[key(x)] = x
			if err := r.cluster.UpdatePod(ctx, x.DeepCopy()); client.IgnoreNotFound(err) != nil {
				return fmt.Errorf("pod %s: %w", key(x), err)
			}
		case *appsv1.DaemonSet:
			if err := r.cluster.UpdateDaemonSet(ctx, x.DeepCopy()); err != nil {
				return fmt.Errorf("daemonset %s: %w", key(x), err)
			}
		case *karpv1.NodePool:
			r.nodePools[x.Name] = x
		}
	}
	r.synced = r.cluster.Synced(ctx)
	r.provisioner = provisioning.NewProvisioner(r.client, &r.events, provider, r.cluster, r.clock,
		deviceallocation.NewController(r.client), virtualpods.NewVirtualPodCache(r.client))
	r.base = placeholder()
	return nil
}

// placeholder burns one number of Karpenter's process-wide counter for host names of nodes to be. The call goes by
// reflection because versions differ in how many more arguments there are.
func placeholder() int {
	f := reflect.ValueOf(scheduler.NewNodeClaim)
	args := []reflect.Value{reflect.ValueOf(&scheduler.NodeClaimTemplate{})}
	for i := 1; i < f.Type().NumIn(); i++ {
		args = append(args, reflect.Zero(f.Type().In(i)))
	}
	nc := f.Call(args)[0].Interface().(*scheduler.NodeClaim)
	n, _ := strconv.Atoi(strings.TrimPrefix(nc.Requirements.Get(corev1.LabelHostname).Any(), hostPrefix))
	return n
}

func (r *run) solve(ctx context.Context) (*Outcome, error) {
	results, err := r.provisioner.Schedule(ctx)
	if err != nil {
		return nil, err
	}
	r.readJournal()
	var managed []*karpv1.NodePool
	for name, np := range r.nodePools {
		if _, gone := r.skipped[name]; !gone {
			managed = append(managed, np)
		}
	}
	nodepoolutils.OrderByWeight(managed)
	r.order = nil
	for _, np := range managed {
		r.order = append(r.order, np.Name)
	}

	out := &Outcome{Existing: map[string][]string{}, Errors: map[string]*PodError{}, Relaxed: map[string]Relaxed{}}
	for _, n := range results.ExistingNodes {
		if len(n.Pods) > 0 {
			out.Existing[n.Name()] = r.names(out, n.Pods)
		}
	}
	for _, nc := range results.NewNodeClaims {
		out.New = append(out.New, r.newNode(out, nc))
	}
	sort.SliceStable(out.New, func(i, j int) bool { return out.New[i].Pods[0] < out.New[j].Pods[0] })
	for p, e := range results.PodErrors {
		out.Errors[key(p)] = r.explain(p, e)
	}
	if r.journal.has(noNodePools) {
		// Without a NodePool in use there is no result and no event; Karpenter only notes this text for each pod that it
		// wanted to place, also for those on nodes that are being deleted. Rejected pods have a note of their own.
		for k, p := range r.pods {
			if r.rejected[k] == "" && !r.cluster.PodSchedulingDecisionTime(client.ObjectKeyFromObject(p)).IsZero() {
				out.Errors[k] = &PodError{Text: noNodePools, Kind: "noNodePools"}
			}
		}
	}
	return out, nil
}

func (r *run) names(out *Outcome, pods []*corev1.Pod) []string {
	var res []string
	for _, p := range pods {
		res = append(res, key(p))
		if d := relaxation(r.pods[key(p)], p); d != (Relaxed{}) {
			out.Relaxed[key(p)] = d
		}
	}
	sort.Strings(res)
	return res
}

func (r *run) newNode(out *Outcome, nc *scheduler.NodeClaim) NewNode {
	n := NewNode{NodePool: nc.NodePoolName, Pods: r.names(out, nc.Pods), Requirements: map[string][]string{}, Requests: map[string]string{}}
	n.MinValuesRelaxed = nc.Annotations[karpv1.NodeClaimMinValuesRelaxedAnnotationKey] == "true"
	price := map[string]float64{}
	for _, it := range nc.InstanceTypeOptions {
		n.InstanceTypes = append(n.InstanceTypes, it.Name)
		price[it.Name] = unpriced
		for _, o := range it.Offerings.Launchable().Compatible(nc.Requirements) {
			price[it.Name] = min(price[it.Name], o.Price)
		}
	}
	sort.Slice(n.InstanceTypes, func(i, j int) bool {
		a, b := n.InstanceTypes[i], n.InstanceTypes[j]
		return price[a] < price[b] || price[a] == price[b] && a < b
	})
	if len(n.InstanceTypes) > 0 {
		n.Price = price[n.InstanceTypes[0]]
	}
	claim := nc.ToNodeClaim()
	for _, q := range claim.Spec.Requirements {
		sort.Strings(q.Values)
		op := string(q.Operator)
		if q.MinValues != nil {
			op += fmt.Sprintf(" (minValues %d)", *q.MinValues)
		}
		n.Requirements[q.Key] = append(n.Requirements[q.Key], strings.TrimSpace(op+" "+strings.Join(q.Values, ",")))
	}
	for _, l := range n.Requirements {
		sort.Strings(l)
	}
	for k, q := range claim.Spec.Resources.Requests {
		n.Requests[string(k)] = q.String()
	}
	return n
}

// relaxation tells what the scheduler took off a pod on the way to a node.
func relaxation(before, after *corev1.Pod) (d Relaxed) {
	required := func(p *corev1.Pod) int {
		if a := p.Spec.Affinity; a != nil && a.NodeAffinity != nil && a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
			return len(a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms)
		}
		return 0
	}
	preferred := func(p *corev1.Pod) (node, with, against int) {
		a := p.Spec.Affinity
		if a == nil {
			return 0, 0, 0
		}
		if a.NodeAffinity != nil {
			node = len(a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
		}
		if a.PodAffinity != nil {
			with = len(a.PodAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
		}
		if a.PodAntiAffinity != nil {
			against = len(a.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
		}
		return node, with, against
	}
	n0, w0, a0 := preferred(before)
	n1, w1, a1 := preferred(after)
	d.RequiredNodeAffinity = required(before) - required(after)
	d.PreferredNodeAffinity, d.PreferredPodAffinity, d.PreferredPodAntiAffinity = n0-n1, w0-w1, a0-a1
	d.ScheduleAnyway = len(before.Spec.TopologySpreadConstraints) - len(after.Spec.TopologySpreadConstraints)
	d.PreferNoSchedule = len(after.Spec.Tolerations) > len(before.Spec.Tolerations)
	return d
}

// notConsidered lists pods that wait for a node but that Karpenter does not look at.
func (r *run) notConsidered() []string {
	var res []string
	for k, p := range r.pods {
		if p.Spec.NodeName == "" && !podutils.IsTerminal(p) && !podutils.IsProvisionable(p) {
			res = append(res, k)
		}
	}
	sort.Strings(res)
	return res
}

// explain takes an error apart. The scheduler joins one error per NodePool and then forgets which is whose; they come
// in the order in which the NodePools were tried, and only taints can give more than one error each.
func (r *run) explain(p *corev1.Pod, err error) *PodError {
	parts := multierr.Errors(err)
	e := &PodError{Text: r.text(err), Kind: kind(err)}
	if e.Kind == "noInstanceTypes" || e.Kind == "dynamicResources" || len(r.order) == 0 {
		return e
	}
	for _, name := range r.order {
		if len(parts) == 0 {
			break // a NodePool with reserved capacity ends the search
		}
		n := 1
		if kind(parts[0]) == "taint" {
			n = r.untolerated(p, name)
		}
		if n == 0 || n > len(parts) {
			e.NodePools = nil
			return e
		}
		pe := PoolError{NodePool: name, Kind: kind(parts[0]), Filter: filterFlags(parts[0])}
		for _, part := range parts[:n] {
			pe.Texts = append(pe.Texts, r.text(part))
		}
		e.NodePools = append(e.NodePools, pe)
		parts = parts[n:]
	}
	if len(parts) > 0 {
		e.NodePools = nil
	}
	return e
}

// untolerated counts the errors that a NodePool's taints give a pod which has given up all it could.
func (r *run) untolerated(p *corev1.Pod, nodePool string) int {
	p = p.DeepCopy()
	for _, np := range r.nodePools {
		for _, t := range np.Spec.Template.Spec.Taints {
			if t.Effect == corev1.TaintEffectPreferNoSchedule {
				p.Spec.Tolerations = append(p.Spec.Tolerations, corev1.Toleration{Operator: corev1.TolerationOpExists, Effect: t.Effect})
			}
		}
	}
	return len(multierr.Errors(scheduling.Taints(r.nodePools[nodePool].Spec.Template.Spec.Taints).ToleratesPod(p)))
}
